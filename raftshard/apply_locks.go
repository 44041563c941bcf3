package raftshard

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// setLocks replaces a client's locks on a name, or returns the lock that is in the way.
func (g registrar) setLocks(v *wire.SetLocks) (*wire.Result, error) {
	r, gone := g.existing(v.Id)
	if gone != nil {
		return nil, gone
	}
	l, err := g.storable(r, v.Locks)
	if err != nil {
		return nil, err
	}
	out, err := testLocks(g.a.tx, r.dir, r.client, l)
	if err != nil {
		return nil, err
	}
	if out.Conflict == nil {
		g.putLocks(r, l)
		err = g.store(r)
	}
	return &wire.Result{Result: &wire.Result_LocksSet{LocksSet: out}}, err
}

// replaceLocks records the locks of a client that returns its delegation. They can conflict only if it has none.
func (g registrar) replaceLocks(r *registration, all []*wire.NameLocks) error {
	g.dropNames(r, classFlock, classPosix)
	for _, sent := range all {
		l, err := g.storable(r, sent)
		if err != nil {
			return err
		}
		out, err := testLocks(g.a.tx, r.dir, r.client, l)
		if err != nil {
			return err
		}
		if c := out.Conflict; c != nil {
			return fail(eggs.Conflict, r.dir, l.Name, "locked by "+describeClient(g.a.tx, r.dir, c.Client))
		}
		g.putLocks(r, l)
	}
	return nil
}

// storable returns locks without what the shard does not record of them. Locks that began without files get none: after
// an upgrade, weakening them could otherwise meet a conflict.
func (g registrar) storable(r *registration, sent *wire.NameLocks) (*wire.NameLocks, error) {
	l := &wire.NameLocks{Name: sent.GetName(), Kind: sent.GetKind(), Ranges: sent.GetRanges()}
	if g.a.version() < wire.LockFilesVersion {
		return l, nil
	}
	if n := len(sent.GetFiles()); n > wire.MaxLockFiles {
		return nil, fail(eggs.TooLarge, r.dir, l.Name, fmt.Sprintf(
			"locks on %d files; the limit is %d", n, wire.MaxLockFiles))
	}
	old, held := load[wire.NameLocks](g.a.tx, lockKey(r.dir, lockClass(l.Kind), l.Name, r.client))
	if l.Widened = sent.GetWidened(); !held || len(old.Files) > 0 {
		l.Files = slices.Compact(slices.Sorted(slices.Values(sent.GetFiles())))
	}
	return l, nil
}

func (g registrar) putLocks(r *registration, l *wire.NameLocks) {
	class := lockClass(l.Kind)
	if len(l.Ranges) == 0 {
		g.dropName(r, class, l.Name)
		return
	}
	g.addName(r, class, l.Name)
	g.unindexLocks(r, class, l.Name)
	stored := &wire.NameLocks{Ranges: l.Ranges, Files: l.Files, Widened: l.Widened}
	g.a.tx.Set(lockKey(r.dir, class, l.Name, r.client), encode(stored))
	for _, file := range l.Files {
		g.a.tx.Set(lockedFileKey(r.dir, class, file, r.client, l.Name), nil)
	}
}

// unindexLocks removes a client's locks on a name from the index by file.
func (g registrar) unindexLocks(r *registration, class byte, name string) {
	if old, ok := load[wire.NameLocks](g.a.tx, lockKey(r.dir, class, name, r.client)); ok {
		for _, file := range old.Files {
			g.a.tx.Delete(lockedFileKey(r.dir, class, file, r.client, name))
		}
	}
}

// testLocks returns the first lock of another client that conflicts with l. It fails with Locked if only a delegate
// knows.
func testLocks(r statestore.Reader, dir eggs.InodeID, client uint64, l *wire.NameLocks) (*wire.LocksSet, error) {
	if err := checkLocks(dir, l); err != nil {
		return nil, err
	}
	out := &wire.LocksSet{}
	if len(l.Ranges) == 0 {
		return out, nil
	}
	if err := checkDelegation(r, dir, l.Name, client); err != nil {
		return nil, err
	}
	scanConflictingLocks(r, dir, client, l, func(c *wire.LockConflict) bool {
		out.Conflict = c
		return false
	})
	if c := out.Conflict; c != nil {
		c.Process = loadRegistration(r, dir, c.Client).process()
	}
	return out, nil
}

// checkLocks refuses locks that make no sense whatever the state.
func checkLocks(dir eggs.InodeID, l *wire.NameLocks) error {
	if err := eggs.CheckName(l.GetName()); err != nil {
		return fail(eggs.KindOf(err), dir, l.GetName(), "")
	}
	if l.Kind != wire.NameLocks_FLOCK && l.Kind != wire.NameLocks_POSIX {
		return fail(eggs.Invalid, dir, l.Name, "an unknown kind of lock")
	}
	if len(l.Ranges) > wire.MaxLockRanges {
		return fail(eggs.TooLarge, dir, l.Name, fmt.Sprintf(
			"%d locked ranges; the limit is %d", len(l.Ranges), wire.MaxLockRanges))
	}
	for i, x := range l.Ranges {
		if x == nil || x.End < x.Start || i > 0 && x.Start <= l.Ranges[i-1].End {
			return fail(eggs.Invalid, dir, l.Name, "locked ranges must be in increasing order, without overlap")
		}
	}
	return nil
}

// scanConflicts calls f for each range of another client that scanConflictingLocks finds, until f returns false.
func scanConflicts(r statestore.Reader, dir eggs.InodeID, client uint64, l *wire.NameLocks,
	f func(other uint64, held *wire.LockRange) bool,
) {
	scanConflictingLocks(r, dir, client, l, func(c *wire.LockConflict) bool { return f(c.Client, c.Range) })
}

// scanConflictingLocks calls f for other clients' locks that conflict with l, until it returns false: those on its
// name, and then those on one of its files under another name.
func scanConflictingLocks(r statestore.Reader, dir eggs.InodeID, client uint64, l *wire.NameLocks,
	f func(*wire.LockConflict) bool,
) {
	class, more := lockClass(l.GetKind()), true
	check := func(other uint64, stored []byte) bool {
		held := &wire.NameLocks{}
		if other == client || held.UnmarshalVT(stored) != nil {
			return true
		}
		if x := firstConflict(held.Ranges, l.GetRanges()); x != nil {
			more = f(&wire.LockConflict{Client: other, Range: x, Widened: held.Widened})
		}
		return more
	}
	prefix := lockPrefix(dir, class, l.GetName())
	r.Scan(prefix, after(prefix), false, func(k, v []byte) bool { return check(u64(k[len(k)-8:]), v) })
	for _, file := range l.GetFiles()[:min(len(l.GetFiles()), wire.MaxLockFiles)] {
		if !more {
			return
		}
		prefix := filePrefix(dir, class, file)
		r.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
			other, name := u64(k[len(prefix):]), string(k[len(prefix)+8:])
			if name == l.Name {
				return true
			}
			stored, _ := r.Get(lockKey(dir, class, name, other))
			return check(other, stored)
		})
	}
}

// firstConflict returns the first range of held that overlaps one of wanted, where one of the two is a write lock.
func firstConflict(held, wanted []*wire.LockRange) *wire.LockRange {
	for len(held) > 0 && len(wanted) > 0 {
		h, w := held[0], wanted[0]
		if h.GetStart() <= w.GetEnd() && w.GetStart() <= h.GetEnd() && (h.GetWrite() || w.GetWrite()) {
			return h
		}
		if h.GetEnd() < w.GetEnd() {
			held = held[1:]
		} else {
			wanted = wanted[1:]
		}
	}
	return nil
}
