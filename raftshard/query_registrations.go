package raftshard

import (
	"bytes"
	"context"
	"slices"

	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// prepareLockTest does for a TestLock what a SetLocks would cause: it evicts overdue holders, and recalls the
// delegation. A client that waits for a lock sends nothing else.
func (s *Shard) prepareLockTest(ctx context.Context, v *wire.TestLock, in scope) error {
	t, err := s.leaseTable(ctx)
	if err != nil {
		return err
	}
	left, err := s.evictObstacles(ctx, t, in, func(o *obstacles) { o.ofLocks(v.Dir, v.Client, v.Locks) })
	s.recall(t, left)
	return err
}

func (a *query) testLock(v *wire.TestLock) error {
	dir, _, err := a.dir(v.GetDir())
	if err != nil {
		return err
	}
	out, err := testLocks(a.r, dir, v.Client, v.Locks)
	a.answer.Answer = &wire.ShardAnswer_TestLock{TestLock: out}
	return err
}

func (a *query) listRegistrations(v *wire.ListRegistrations) error {
	lo := []byte{tableRegistration}
	if v.GetDir() != 0 {
		lo = key1(tableRegistration, v.Dir)
	}
	hi := after(lo)
	if id := v.GetAfter(); id != nil {
		if next := append(key2(tableRegistration, id.Dir, id.Client), 0); bytes.Compare(next, lo) > 0 {
			lo = next
		}
	}
	out := &wire.Registrations{End: true}
	a.answer.Answer = &wire.ShardAnswer_ListRegistrations{ListRegistrations: out}
	if bytes.Compare(lo, hi) >= 0 {
		return nil
	}
	limit, size, t := int(v.GetLimit()), 0, a.s.leases.Load()
	if limit == 0 || limit > maxListed {
		limit = maxListed
	}
	scanRegistrationRange(a.r, lo, hi, func(g *registration) bool {
		if v.GetClient() != 0 && v.Client != g.client {
			return true
		}
		if a.volume != 0 {
			if volume, _ := volumeOf(a.r, g.dir); !a.sees(volume) {
				return true
			}
		}
		if out.End = len(out.Registrations) < limit && size < maxAnswer; !out.End {
			return false
		}
		listed := g.listed(a.r)
		if t != nil {
			listed.SilentSeconds, listed.Recall = t.liveness.describe(g)
		}
		out.Registrations, size = append(out.Registrations, listed), size+listed.SizeVT()
		return true
	})
	return nil
}

// listed returns what is stored about a registration. Once its locks fill an answer, each further name has only its
// first range.
func (g *registration) listed(r statestore.Reader) *wire.Registration {
	out := &wire.Registration{
		Id: g.id(), Process: g.process(), Since: g.rec.Since, Delegated: delegateOf(r, g.dir) == g.client,
	}
	if g.rec.Names+g.rec.Leases == 0 {
		return out
	}
	out.Reserved, out.Writing = g.names(r, classReserved), g.names(r, classWriting)
	g.listLeases(r, out)
	size := 0
	for _, kind := range []wire.NameLocks_Kind{wire.NameLocks_FLOCK, wire.NameLocks_POSIX} {
		for _, name := range g.names(r, lockClass(kind)) {
			l, ok := load[wire.NameLocks](r, lockKey(g.dir, lockClass(kind), name, g.client))
			if !ok {
				continue
			}
			l.Files = nil
			if size += l.SizeVT(); size > maxAnswer {
				l.Ranges = l.Ranges[:min(1, len(l.Ranges))]
			}
			l.Name, l.Kind = name, kind
			out.Locks = append(out.Locks, l)
		}
	}
	return out
}

// listLeases adds the names of up to wire.MaxRegisteredNames write leases, as they were when the files were opened.
func (g *registration) listLeases(r statestore.Reader, out *wire.Registration) {
	if g.rec.Leases == 0 {
		return
	}
	all := findWriteLeases(r, g.dir, leasesOfClient(g.dir, g.client))
	for _, l := range all[:min(len(all), wire.MaxRegisteredNames)] {
		if !l.Creates {
			out.Leased = append(out.Leased, l.Name)
		} else if !l.Reserved {
			out.Writing = append(out.Writing, l.Name)
		}
	}
	out.Leased = slices.Compact(slices.Sorted(slices.Values(out.Leased)))
	out.Writing = slices.Compact(slices.Sorted(slices.Values(out.Writing)))
}
