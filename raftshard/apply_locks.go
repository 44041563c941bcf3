package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/statestore"
	"eggsfs/wire"
)

// setLocks replaces a client's locks on a name, or returns the lock that is in the way.
func (g registrar) setLocks(v *wire.SetLocks) (*wire.Result, error) {
	r, gone := g.existing(v.Id)
	if gone != nil {
		return nil, gone
	}
	out, err := testLocks(g.a.tx, r.dir, r.client, v.Locks)
	if err != nil {
		return nil, err
	}
	if out.Conflict == nil {
		g.putLocks(r, v.Locks)
		err = g.store(r)
	}
	return &wire.Result{Result: &wire.Result_LocksSet{LocksSet: out}}, err
}

// replaceLocks records the locks of a client that returns its delegation. They can conflict only if it has none.
func (g registrar) replaceLocks(r *registration, all []*wire.NameLocks) error {
	g.dropNames(r, classFlock, classPosix)
	for _, l := range all {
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

func (g registrar) putLocks(r *registration, l *wire.NameLocks) {
	class := lockClass(l.Kind)
	if len(l.Ranges) == 0 {
		g.dropName(r, class, l.Name)
		return
	}
	g.addName(r, class, l.Name)
	g.a.tx.Set(lockKey(r.dir, class, l.Name, r.client), encode(&wire.NameLocks{Ranges: l.Ranges}))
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
	scanConflicts(r, dir, client, l, func(other uint64, held *wire.LockRange) bool {
		out.Conflict = &wire.LockConflict{Client: other, Range: held}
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

// scanConflicts calls f for each other client that has a range in conflict with l, until f returns false.
func scanConflicts(r statestore.Reader, dir eggs.InodeID, client uint64, l *wire.NameLocks,
	f func(other uint64, held *wire.LockRange) bool,
) {
	prefix := lockPrefix(dir, lockClass(l.GetKind()), l.GetName())
	r.Scan(prefix, after(prefix), false, func(k, v []byte) bool {
		other, held := u64(k[len(k)-8:]), &wire.NameLocks{}
		if other == client || held.UnmarshalVT(v) != nil {
			return true
		}
		x := firstConflict(held.Ranges, l.GetRanges())
		return x == nil || f(other, x)
	})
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
