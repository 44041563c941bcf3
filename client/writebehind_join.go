package client

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/internal/registration"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

// The files of a batch share their requests, and so their log entries. A request is atomic: if the shard refuses it,
// each file is sent by itself, and gets its own outcome.

// Limits of joined requests.
const (
	maxJoined      = 128       // files; each has at most 8 verbs
	maxJoinedBytes = 512 << 10 // of inline content
	// joinWait is how long a batch waits for its uploads. Then the other changes are sent, before they are overdue.
	joinWait = overdueAfter * 3 / 4
)

// joinable splits operations into parts that have the same key and fit into one request.
func joinable[K comparable](ops []*pendingOp, key func(*pendingOp) K) (parts [][]*pendingOp) {
	open, bytes := map[K]int{}, map[K]int{}
	for _, op := range ops {
		k := key(op)
		i, is := open[k]
		if !is || len(parts[i]) == maxJoined || bytes[k] >= maxJoinedBytes {
			i, parts = len(parts), append(parts, nil)
			open[k], bytes[k] = i, 0
		}
		if parts[i] = append(parts[i], op); op.upload == nil {
			bytes[k] += op.bytes
		}
	}
	return parts
}

func (w *writer) session() *rpc.Session {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sess
}

// initiateJoined constructs files and initiates their spans in one request. If that fails, transfer does it for each.
func (b *writeBehind) initiateJoined(ops []*pendingOp) {
	if len(ops) == 0 {
		return
	}
	var verbs []*wire.Verb
	avoid := b.c.blocks.Unwritable()
	for _, op := range ops {
		op.w.mu.Lock()
		own, _ := op.span.initiateVerbs(avoid, false) // Construct and InitiateSpan
		op.w.mu.Unlock()
		own[1].GetInitiateSpan().After = 0 // the leader need not look for earlier spans
		verbs = append(verbs, own...)
	}
	w := ops[0].w
	reply, err := b.c.commit(b.c.ctx, shardChange{shard: w.shard, session: w.session(), pending: ops[0]}, verbs...)
	if err != nil {
		return
	}
	for i, op := range ops {
		op.span.granted, _ = op.span.parseInitiated(&wire.ShardReply{Results: reply.Results[2*i:][:2]}, nil)
		op.w.mu.Lock()
		// Unless they have changed, the link needs no SetAttr for the times.
		a, sent := &op.w.attrs, verbs[2*i].GetConstruct()
		if a.Mtime != 0 && a.Atime != 0 && int64(a.Mtime) == sent.Mtime && int64(a.Atime) == sent.Atime {
			a.mtimeSet, a.atimeSet, a.mtimeSent, a.atimeSent = false, false, false, false
		}
		op.w.mu.Unlock()
	}
}

// joinLinks waits for the uploads of a batch, and makes the links that depend on nothing else share their requests.
func (b *writeBehind) joinLinks(batch []*pendingOp) {
	b.startUploads()
	ctx, cancel := context.WithTimeout(context.Background(), joinWait)
	defer cancel()
	var ready []*pendingOp
	for _, op := range batch {
		_, _ = op.awaitContent(ctx.Done())
	}
	b.mu.Lock()
	for _, op := range batch {
		stored := op.upload == nil || isClosed(op.upload.Ended()) && op.upload.Err() == nil
		follows := slices.ContainsFunc(op.after, func(e *pendingOp) bool { return !isClosed(e.done) })
		if op.w != nil && stored && op.barrier.Passed() && !follows {
			op.sent, ready = true, append(ready, op)
		}
	}
	b.mu.Unlock()
	type key struct {
		session *rpc.Session
		holder  *holder
		dir     eggs.InodeID
	}
	acrossDirs := b.c.rpc.Map().Routes.GetProtocol() >= wire.SmallFilesVersion // older leaders describe only one
	for _, part := range joinable(ready, func(op *pendingOp) key {
		if acrossDirs {
			return key{op.w.session(), op.local.holder, 0}
		}
		return key{op.w.session(), op.local.holder, op.dir}
	}) {
		if len(part) == 1 {
			continue
		}
		var refused bool
		var err error
		done := make(chan struct{})
		go func() { // send waits for it through the operations
			defer close(done)
			refused, err = b.linkJoined(part)
		}()
		for _, op := range part {
			op.run = func(ctx context.Context, op *pendingOp) error {
				<-done
				if refused {
					return op.w.commitLink(ctx, op)
				}
				op.w.wmu.Lock()
				defer op.w.wmu.Unlock()
				return op.w.endLink(ctx, op, false, err)
			}
		}
	}
}

// linkJoined certifies and links files in one request. refused means that it has certainly had no effect.
func (b *writeBehind) linkJoined(ops []*pendingOp) (refused bool, err error) {
	ch := shardChange{shard: ops[0].w.shard, session: ops[0].w.session(), pending: ops[0], local: ops[0].local}
	changes := make([]registration.Change, len(ops))
	for i, op := range ops {
		op.w.mu.Lock()
		verbs := op.w.linkVerbs()
		changes[i] = registration.Change{Touched: lease.Touched(verbs), Acknowledged: op.local.ack}
		if op.w.hasReservedName() {
			changes[i].Claim = op.w.claim
		}
		op.w.mu.Unlock()
		ch.verbs = append(ch.verbs, verbs...)
	}
	var reply *wire.ShardReply
	refused = true
	err = b.c.registrations.FenceJoined(b.c.ctx, changes, func(fence []*wire.RegistrationId) (_ eggs.Time, err error) {
		ch.fence = fence
		reply, err = b.c.direct.commit(b.c.ctx, ch)
		refused = err != nil && notApplied(reply, err)
		return eggs.Time(reply.GetTime()), err
	})
	if err != nil {
		return refused, err
	}
	for _, op := range ops {
		op.claimed.Store(true)
		op.local.end(ch.shard, lease.OfLink(reply.Lease, uint64(op.dir), uint64(op.file)), nil)
	}
	return false, nil
}
