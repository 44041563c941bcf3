package raftshard

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The leader tells the clients of write leases what the state requires of them. It remembers nothing: a client that
// waits repeats its request, which repeats the recalls.

// maxPostponedWait is how long after a recall lookups wait for the files whose links a delegate has postponed. It
// covers a failover of the delegate's connection, and bounds what a stalled mount costs readers.
const maxPostponedWait = 2 * time.Second

// endingLeases returns the leases that a request is about to end.
func (s *Shard) endingLeases(req *wire.ShardRequest) (all []*writeLease) {
	for _, v := range req.Verbs {
		r := v.GetRegister()
		if len(r.GetEndedLeases()) == 0 {
			continue
		}
		view := s.group.Local()
		for _, number := range r.EndedLeases {
			if l := loadWriteLease(view, eggs.InodeID(r.Id.GetDir()), r.Id.GetClient(), number); l != nil {
				all = append(all, l)
			}
		}
		view.Close()
	}
	return all
}

// notifyWriters follows an applied request. It advances the queue of each file whose leases that has changed.
func (s *Shard) notifyWriters(req *wire.ShardRequest, ended []*writeLease) {
	updates := func(v *wire.Verb) bool { return len(v.GetRegister().GetLeases()) > 0 }
	if len(ended) == 0 && !slices.ContainsFunc(req.Verbs, updates) {
		return
	}
	view := s.group.Local()
	defer view.Close()
	changed := ended
	for _, v := range req.Verbs {
		id := v.GetRegister().GetId()
		for _, sent := range v.GetRegister().GetLeases() {
			if l := loadWriteLease(view, eggs.InodeID(id.GetDir()), id.GetClient(), sent.GetNumber()); l != nil {
				changed = append(changed, l)
			}
		}
	}
	for _, l := range changed {
		all := findWriteLeases(view, l.dir, l.indexPrefixes()...)
		for _, waiting := range all {
			if waiting.Request != nil {
				s.advance(view, waiting, all)
			}
		}
	}
}

// advance recalls what holds up a request that is first in its queue, or tells its client that it has an answer. all
// are the leases on the file.
func (s *Shard) advance(r statestore.Reader, l *writeLease, all []*writeLease) {
	isAhead := func(x *writeLease) bool { return l.competesWith(x) && l.isQueuedBehind(x) }
	if l.waits() && slices.ContainsFunc(all, isAhead) {
		return
	}
	answered := true
	for _, x := range all {
		if l.waits() && l.competesWith(x) && l.isHeldUpBy(x) {
			answered = false
			s.notify(r, x, &wire.WriteRecall{
				Lease: x.Number, Update: x.Update, Client: l.client, Waiting: l.Number, Request: l.Request,
			})
		}
	}
	if answered {
		s.notify(r, l, &wire.WriteRecall{Lease: l.Number})
	}
}

func (s *Shard) notify(r statestore.Reader, to *writeLease, recall *wire.WriteRecall) {
	if g := loadRegistration(r, to.dir, to.client); g != nil {
		s.holders.Recall(g.client, &wire.Recall{Group: uint32(s.id), Registration: &wire.RegistrationState{
			Dir: uint64(g.dir), Number: g.rec.Number, WriteRecall: recall,
		}})
	}
}

// ofWriteLease finds what is in the way of the update of a lease. A new one is recorded before it waits.
func (o *obstacles) ofWriteLease(id *wire.RegistrationId, sent *wire.WriteLease) {
	dir := eggs.InodeID(id.GetDir())
	o.add(dir, delegateOf(o.r, dir), id.GetClient(), wire.RecallReason_RECALL_DELEGATION)
	l := loadWriteLease(o.r, dir, id.GetClient(), sent.GetNumber())
	if l == nil || !l.waits() {
		return
	}
	for _, x := range l.others(o.r) {
		if l.isBlockedBy(x) {
			o.add(dir, x.client, l.client, wire.RecallReason_RECALL_NONE)
		}
	}
}

// postponerFor returns the delegate whose unlinked files a query would miss, or nil.
func (s *Shard) postponerFor(q *wire.ShardQuery) *registration {
	readsNames := q.GetBrowse() != nil || q.GetLookup() != nil || q.GetReadDir() != nil
	if !readsNames {
		return nil
	}
	dirs := queriedDirs(q, s.clock())
	if len(dirs) == 0 {
		return nil
	}
	view := s.group.Local()
	g := postponerOf(view, eggs.InodeID(dirs[0]), max(q.Client, q.GetBrowse().GetClient()))
	view.Close()
	if g == nil || s.scopeOf(q.Confinement).excludes(dirs[0]) {
		return nil
	}
	return g
}

// awaitPostponed recalls the delegation of postponerFor, and waits for its return.
func (s *Shard) awaitPostponed(ctx context.Context, q *wire.ShardQuery) error {
	var sent time.Time
	for pause := time.Millisecond / 2; ; pause = min(pause*3/2, 50*time.Millisecond) {
		g := s.postponerFor(q)
		if g == nil {
			return nil
		}
		t, err := s.leaseTable(ctx)
		if err != nil {
			return err
		}
		recalled := t.liveness.noteLookupRecall(g)
		if time.Since(sent) > maxPostponedWait/20 { // the delegate's stream may not have been open
			sent = time.Now()
			s.sendRecall(g, wire.RecallReason_RECALL_DELEGATION)
		}
		if time.Since(recalled) >= maxPostponedWait {
			_, err := s.evictObstacles(ctx, t, s.scopeOf(q.Confinement), func(o *obstacles) {
				o.add(g.dir, g.client, 0, wire.RecallReason_RECALL_NONE)
			})
			return err
		}
		if !backoff.Sleep(ctx, pause) {
			return waitError(ctx.Err())
		}
	}
}
