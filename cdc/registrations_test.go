package cdc

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

const someClient = 0xc1

// withRegistrations runs f with real shards: once with transactions of the newest protocol, and once with those of a
// protocol without one-step transactions, which a migrated cluster may have to finish.
func withRegistrations(t *testing.T, name string, f func(t *testing.T, w *testCluster, s *realShards)) {
	for _, version := range []uint32{wire.RegistrationVersion, wire.MaxVersion} {
		t.Run(fmt.Sprint(name, ", version ", version), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRealShards(t).(*realShards)
				w := newWorldAt(t, s, version)
				f(t, w, s)
				w.checkInvariants()
			})
		})
	}
}

// delegate gives someClient the delegation of a directory.
func (s *realShards) delegate(t *testing.T, dir uint64) *wire.RegistrationId {
	id := &wire.RegistrationId{Dir: dir, Client: someClient, Number: 1}
	if _, err := s.change(dir, &wire.Verb{Verb: &wire.Verb_Register{
		Register: &wire.Register{Id: id, Create: true, Delegation: wire.Register_WANT},
	}}); err != nil {
		t.Fatal(err)
	}
	return id
}

func (s *realShards) evict(t *testing.T, dir uint64) {
	evict := &wire.Verb{Verb: &wire.Verb_Evict{Evict: &wire.Evict{Client: someClient, Dir: dir}}}
	if _, err := s.change(dir, evict); err != nil {
		t.Fatal(err)
	}
}

// delegated lists the directories that have a delegate.
func (s *realShards) delegated() (dirs []uint64) {
	s.each(func(x *realShard) {
		each(x.state, 'G', func(k, _ []byte) { dirs = append(dirs, u64(k[1:])) })
	})
	return dirs
}

// TestMkdirDelegates: whatever fails, and with or without a preallocated inode, the reply says that the client has the
// new directory's delegation, and a refused mkdir leaves none.
func TestMkdirDelegates(t *testing.T) {
	needs.Time(t)
	for _, f := range faults {
		for i := range 8 {
			step, preallocated, taken := 1+i&1, i&2 != 0, i&4 != 0
			name := fmt.Sprintf("%s %d, preallocated %v, taken %v", f.name, step, preallocated, taken)
			withRegistrations(t, name, func(t *testing.T, w *testCluster, s *realShards) {
				d := w.mkdir(root, "d")
				if w.quiesce(); taken {
					w.file(d, "a")
				}
				if preallocated {
					w.mkdir(root, "before")
				}
				w.inject(f, step)
				r := mkdir(d, "a")
				r.Client, r.GetMkdir().Delegate = someClient, &wire.Delegate{Number: 1}
				reply, want := w.do(r), "[]"
				if !taken {
					want = fmt.Sprint([]uint64{reply.Id})
				}
				w.quiesce()
				if got := fmt.Sprint(s.delegated()); got != want || reply.Delegated == taken {
					t.Errorf("answered %v; delegated are %s", reply, got)
				}
			})
		}
	}
}

// TestFenceThroughCoordinator: a transaction passes its client's own delegations, and is rolled back if a registration
// that it names in either directory is gone.
func TestFenceThroughCoordinator(t *testing.T) {
	type setup func(w *testCluster, a, b uint64) (r *wire.CdcRequest, in []uint64)
	for name, prepare := range map[string]setup{
		"mkdir": func(_ *testCluster, a, _ uint64) (*wire.CdcRequest, []uint64) { return mkdir(a, "n"), []uint64{a} },
		"rmdir": func(w *testCluster, a, _ uint64) (*wire.CdcRequest, []uint64) {
			return rmdir(a, "n", w.mkdir(a, "n")), []uint64{a}
		},
		"rename": func(w *testCluster, a, b uint64) (*wire.CdcRequest, []uint64) {
			w.file(a, "n")
			return rename(a, "n", b, "n", true), []uint64{a, b}
		},
		"rename over a directory": func(w *testCluster, a, b uint64) (*wire.CdcRequest, []uint64) {
			w.mkdir(b, "n")
			return move(w.mkdir(a, "n"), a, "n", b, "n"), []uint64{a, b}
		},
	} {
		withRegistrations(t, name, func(t *testing.T, w *testCluster, s *realShards) {
			r, dirs := prepare(w, w.mkdir(root, "a"), w.mkdir(root, "b"))
			send := func(want eggs.Kind, ids ...*wire.RegistrationId) {
				w.want(w.do(&wire.CdcRequest{Op: r.Op, Holder: 1, Client: someClient, Registrations: ids}), want)
				w.quiesce()
			}
			send(eggs.Invalid, s.delegate(t, root))
			var ids []*wire.RegistrationId
			for _, dir := range dirs {
				ids = append(ids, s.delegate(t, dir))
			}
			before := w.contents().dump()
			for _, dir := range dirs {
				s.evict(t, dir)
				send(eggs.Evicted, ids...)
				s.delegate(t, dir)
			}
			if after := w.contents().dump(); after != before {
				t.Fatalf("refused transactions changed\n%s\nto\n%s", before, after)
			}
			send(eggs.Other, ids...)
		})
	}
}

// TestTransactionWaitsForDelegate: a transaction that a registration obstructs for long is rolled back with Locked,
// which clients repeat, and a new leader comes to the same end.
func TestTransactionWaitsForDelegate(t *testing.T) {
	for name, request := range map[string]func(parent, d, other uint64) *wire.CdcRequest{
		"mkdir": func(_, d, _ uint64) *wire.CdcRequest { return mkdir(d, "n") },
		"rmdir": func(parent, d, _ uint64) *wire.CdcRequest { return rmdir(parent, "d", d) },
		"rename over a directory": func(parent, _, other uint64) *wire.CdcRequest {
			return move(other, parent, "other", parent, "d")
		},
	} {
		withRegistrations(t, name, func(t *testing.T, w *testCluster, s *realShards) {
			parent := w.mkdir(root, "parent")
			d, other := w.mkdir(parent, "d"), w.mkdir(parent, "other")
			s.delegate(t, d)
			before := w.contents().dump()
			w.want(w.do(request(parent, d, other)), eggs.Locked)
			s.evict(t, d)
			w.group.lead(1)
			time.Sleep(lockTries * maxLockBackoff) // the replay pauses between the tries, too
			if w.quiesce(); w.contents().dump() != before {
				t.Fatalf("the rollback left\n%s", w.contents().dump())
			}
			w.want(w.do(request(parent, d, other)), eggs.Other)
		})
	}
}
