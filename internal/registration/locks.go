package registration

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// LockKind is how a lock was asked for. Locks of different kinds never conflict.
type LockKind uint8

// The kinds of locks.
const (
	Flock = LockKind(wire.NameLocks_FLOCK)
	Fcntl = LockKind(wire.NameLocks_POSIX)
)

// LockRange is a locked range of a file.
type LockRange struct {
	Start, End uint64 // the first and the last byte
	Write      bool
	PID        uint32 // of a process that holds it, for display
}

// LockConflict is another client's lock.
type LockConflict struct {
	LockRange
	Client ClientID
	Host   string
}

type lockKey struct {
	name string
	kind LockKind
}

// lockRequest asks the shard for more than the client has.
type lockRequest struct {
	lockKey
	ranges []LockRange

	done     bool // it is answered, or its caller has left
	conflict *LockConflict
	err      error
}

var errUnsupported = eggs.E("", eggs.Unsupported,
	fmt.Sprintf("the cluster's protocol is below %d: upgrade all its nodes", wire.RegistrationVersion))

// SetLocks replaces the client's locks of one kind on a name, unless another client's lock conflicts. Calls for one
// name and kind must not overlap. After an error the old ranges stand, unless the new ones only weaken them.
func (t *Table) SetLocks(ctx context.Context, dir eggs.InodeID, name string, kind LockKind, ranges []LockRange) (
	*LockConflict, error,
) {
	if !t.Supported() {
		return nil, errUnsupported
	}
	if err := checkLocks(name, kind, ranges); err != nil {
		return nil, err
	}
	key, ranges := lockKey{name, kind}, slices.Clone(ranges)
	d := t.enter(dir)
	defer t.leave(d)
	weaker := covers(d.locks[key], ranges)
	switch {
	case slices.Equal(d.locks[key], ranges) && !d.unsent[key]:
		if len(ranges) == 0 {
			return nil, nil
		}
		return nil, t.awaitTrust(ctx, d)
	case d.evicted && !weaker:
		return nil, errEvicted(dir)
	case d.evicted:
		d.setLocks(key, ranges)
		return nil, nil
	}
	if g := t.deciding(d, len(ranges)); g != nil {
		g.decided = t.cfg.Clock()
		if d.setLocks(key, ranges); d.ranges == 0 {
			t.flushAcknowledged(d)
		}
		return nil, nil
	}
	if weaker {
		return nil, t.weakenLocks(ctx, d, key, ranges)
	}
	return t.acquireLocks(ctx, d, key, ranges)
}

// weakenLocks has the shard weaken locks, after the changes that were acknowledged under them. mu is held.
func (t *Table) weakenLocks(ctx context.Context, d *directory, key lockKey, ranges []LockRange) error {
	d.setLocks(key, ranges)
	d.unsent[key] = true
	t.flushAcknowledged(d)
	if err := t.await(ctx, d, func() bool { return d.flushes == 0 }); err != nil {
		return err
	}
	sent := d.sent // the request after the one in flight has it
	return t.await(ctx, d, func() bool { return !d.unsent[key] && (!d.sending || d.sent > sent+1) })
}

// acquireLocks gets stronger locks from the shard. A grant counts only while its registration is trusted: a stalled
// client may read it after its eviction. mu is held.
func (t *Table) acquireLocks(ctx context.Context, d *directory, key lockKey, ranges []LockRange) (
	*LockConflict, error,
) {
	for {
		old := d.locks[key]
		if conflict, err := t.requestLocks(ctx, d, key, ranges); conflict != nil || err != nil {
			return conflict, err
		}
		err := t.awaitTrust(ctx, d)
		if err == nil {
			return nil, nil
		}
		lost := d.evicted
		if d.setLocks(key, old); !lost {
			d.unsent[key] = true
		}
		if !lost || d.evicted { // otherwise only the grant was lost, which nobody has relied on
			return nil, err
		}
	}
}

// requestLocks asks the shard once. mu is held.
func (t *Table) requestLocks(ctx context.Context, d *directory, key lockKey, ranges []LockRange) (
	*LockConflict, error,
) {
	q := &lockRequest{lockKey: key, ranges: ranges}
	d.requests = append(d.requests, q)
	if err := t.await(ctx, d, func() bool { return q.done }); err != nil {
		d.answer(q, nil, err)
	}
	return q.conflict, q.err
}

// checkLocks refuses what the shard would refuse. A delegate would learn of that only when it returns all its locks.
func checkLocks(name string, kind LockKind, ranges []LockRange) error {
	if err := eggs.CheckName(name); err != nil {
		return err
	}
	if kind != Flock && kind != Fcntl {
		return eggs.E("", eggs.Invalid, fmt.Sprintf("%d is not a kind of lock", kind))
	}
	if len(ranges) > wire.MaxLockRanges {
		return eggs.E("", eggs.TooLarge,
			fmt.Sprintf("%d locked ranges in one file; the limit is %d", len(ranges), wire.MaxLockRanges))
	}
	for i, r := range ranges {
		if r.Start > r.End || i > 0 && r.Start <= ranges[i-1].End {
			return eggs.E("", eggs.Invalid, "the locked ranges overlap or are not in order")
		}
	}
	return nil
}

// covers reports whether each byte of wanted is locked at least as strongly in held.
func covers(held, wanted []LockRange) bool {
	for _, w := range wanted {
		for at := w.Start; ; at = held[0].End + 1 {
			for len(held) > 0 && held[0].End < at {
				held = held[1:]
			}
			if len(held) == 0 || held[0].Start > at || w.Write && !held[0].Write {
				return false
			}
			if held[0].End >= w.End {
				break
			}
		}
	}
	return true
}

func (d *directory) setLocks(key lockKey, ranges []LockRange) {
	d.ranges += len(ranges) - len(d.locks[key])
	if d.locks[key] = ranges; len(ranges) == 0 {
		delete(d.locks, key)
	}
	d.evicted = d.evicted && d.ranges > 0
}

// answer ends a request, unless it has ended.
func (d *directory) answer(q *lockRequest, conflict *LockConflict, err error) {
	if !q.done {
		q.done, q.conflict, q.err = true, conflict, err
		d.requests = slices.DeleteFunc(d.requests, func(x *lockRequest) bool { return x == q })
	}
}

func (d *directory) failRequests(err error) {
	for len(d.requests) > 0 {
		d.answer(d.requests[0], nil, err)
	}
}

func (k lockKey) wire(ranges []LockRange) *wire.NameLocks {
	w := &wire.NameLocks{Name: k.name, Kind: wire.NameLocks_Kind(k.kind)}
	for _, r := range ranges {
		w.Ranges = append(w.Ranges, &wire.LockRange{Start: r.Start, End: r.End, Write: r.Write, Pid: r.PID})
	}
	return w
}

func conflictOf(set *wire.LocksSet) *LockConflict {
	c := set.GetConflict()
	if c == nil {
		return nil
	}
	r := c.Range
	return &LockConflict{
		LockRange{r.GetStart(), r.GetEnd(), r.GetWrite(), r.GetPid()}, ClientID(c.Client), c.Process.GetHost(),
	}
}

// TestLock returns a lock of another client that conflicts with r, or nil.
func (t *Table) TestLock(ctx context.Context, dir eggs.InodeID, name string, kind LockKind, r LockRange) (
	*LockConflict, error,
) {
	if !t.Supported() {
		return nil, errUnsupported
	}
	t.mu.Lock()
	d := t.dirs[dir]
	delegate := d != nil && t.deciding(d, 0) != nil
	t.mu.Unlock()
	if delegate {
		return nil, nil
	}
	ans, err := t.query(ctx, &wire.ShardQuery{
		Shard: uint32(dir.Shard()),
		Query: &wire.ShardQuery_TestLock{TestLock: &wire.TestLock{
			Dir: uint64(dir), Client: uint64(t.cfg.ID), Locks: lockKey{name, kind}.wire([]LockRange{r}),
		}},
	})
	return conflictOf(ans.GetTestLock()), err
}

// CheckLocks fails with Kind Evicted if the client has lost locks in a directory, and has not released them all yet. If
// it has locks whose registration it no longer trusts, it waits for a heartbeat.
func (t *Table) CheckLocks(ctx context.Context, dir eggs.InodeID) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.dirs[dir]
	if d == nil {
		return nil
	}
	return t.awaitTrust(ctx, d)
}

// awaitTrust is CheckLocks with mu held.
func (t *Table) awaitTrust(ctx context.Context, d *directory) error {
	err := t.await(ctx, d, func() bool { return d.ranges == 0 || d.evicted || t.trusted(d.reg) })
	if d.evicted {
		return errEvicted(d.id)
	}
	return err
}
