package raftshard

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// isBehind reports whether a new leader will wait for a holder's changes that are not sent.
func (s *Shard) isBehind(t *leaseTable, holder uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.Contains(t.silent, holder) && slices.Contains(*s.machine.behind.Load(), holder)
}

// dropSilent has later leaders wait no more for holders that have not answered this one.
func (s *Shard) dropSilent(t *leaseTable) {
	ctx, cancel := progress.WithTimeout(context.Background(), dropTime)
	defer cancel()
	silent := t.Silent(ctx)
	if len(silent) == 0 {
		return
	}
	t.mu.Lock()
	t.silent = silent // one that returns now gets no such lease before this is applied
	t.mu.Unlock()
	e := &wire.ShardEntry{
		Clock: int64(s.clock()), Version: s.version(), Request: &wire.ShardRequest{Shard: uint32(s.id)},
		Term: t.term, NotBehind: silent,
	}
	if _, err := s.group.Propose(ctx, encode(e)); err != nil {
		s.logger.Debug("holders that are gone are still known", "shard", s.id, "error", err)
		return // it may still come
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.silent = nil
}

// dropTime is for that: longer than any holder is waited for, and a commit.
const dropTime = 10 * time.Second

// reportUnflushed lists the clients that may still send acknowledged changes in a volume, after FlushHolders. One that
// has exited sends none, although it answers no recall either.
func (s *Shard) reportUnflushed(ctx context.Context, t *leaseTable, volume uint64) (*wire.ShardReply, error) {
	view, err := s.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	reply, behind := &wire.ShardReply{}, *s.machine.behind.Load()
	for _, holder := range t.Unflushed(func(dir uint64) bool {
		d, _ := load[DirectoryRecord](view, key1(tableDirectory, dir))
		return d.GetVolume() == volume
	}) {
		writesBehind := slices.Contains(behind, holder) || slices.Contains(t.inherited, holder)
		if p := s.holders.Process(holder, eggs.InodeID(volume)); p != nil && writesBehind {
			reply.Unflushed = append(reply.Unflushed, p)
		}
	}
	if !s.confirmed(ctx, t) {
		return nil, eggs.E("raftshard.EpochStep", eggs.Unavailable, "the leadership has changed during the flush")
	}
	return reply, nil
}

// reserves reports whether names of a directory are reserved. No listing shows them, and a holder that answers a
// change before it is sent must know that it will not be refused.
func reserves(r statestore.Reader, dir eggs.InodeID) (some bool) {
	r.Scan(key1(tableReserved, dir), after(key1(tableReserved, dir)), false, func(_, _ []byte) bool {
		some = true
		return false
	})
	return some
}

// hasObjectLocks reports whether edges of a directory may have object locks. Holders, released ones included, would
// acknowledge a rename that is then refused.
func hasObjectLocks(r statestore.Reader, dir eggs.InodeID) bool {
	d, _ := load[DirectoryRecord](r, key1(tableDirectory, dir))
	return d.GetObjectLocks()
}

// noteCreated records the files that a holder links. With write-behind it has cached them, whatever the reply covers.
func noteCreated(t *leaseTable, r *wire.ShardRequest) {
	for _, v := range r.Verbs {
		if id := max(v.GetConstruct().GetId(), v.GetLinkFile().GetFile()); id != 0 && r.Holder != 0 {
			t.NoteCreated(r.Holder, id)
		}
	}
}

// mayChangeUnsent reports whether another holder may have acknowledged the link of one of the inodes, but not sent it.
func (s *Shard) mayChangeUnsent(r *wire.ShardRequest, inodes []uint64) bool {
	if r.Answered || len(*s.machine.behind.Load()) == 0 {
		return false
	}
	return slices.ContainsFunc(inodes, func(id uint64) bool {
		byWriter := func(v *wire.Verb) bool { return v.GetSetAttr().GetId() == id && len(v.GetSetAttr().Cookie) > 0 }
		if eggs.InodeID(id).IsDir() || slices.ContainsFunc(r.Verbs, byWriter) {
			return false
		}
		view := s.group.Local()
		defer view.Close()
		_, linked := view.Get(key1(tableFile, id))
		return !linked
	})
}
