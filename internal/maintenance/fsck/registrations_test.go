package fsck_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// TestRestoreDropsRegistrations: a backup may have the delegations, reservations and locks of running clients. In the
// restored cluster they would be in everybody's way until they are overdue.
func TestRestoreDropsRegistrations(t *testing.T) {
	needs.Time(t)
	w := start(t)
	dir := w.mkdir(eggs.Root, "d")
	id := &wire.RegistrationId{Dir: uint64(dir), Client: 0xdead, Number: 1}
	_, err := w.c.Shard(w.ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Register{Register: &wire.Register{
		Id: id, Create: true, Delegation: wire.Register_WANT, Reserve: []*wire.ReservedName{{Name: "n"}},
	}}}, &wire.Verb{Verb: &wire.Verb_SetLocks{SetLocks: &wire.SetLocks{
		Id: id, Locks: &wire.NameLocks{Name: "f", Ranges: []*wire.LockRange{{Write: true}}},
	}}})
	w.must(err)
	registered := func() int {
		all, err := w.c.Registrations(w.ctx, dir, 0xdead)
		w.must(err)
		return len(all)
	}
	if n := registered(); n != 1 {
		t.Fatalf("%d registrations", n)
	}
	w.restored(w.backup())
	if n := registered(); n != 0 {
		t.Errorf("%d registrations after the restore", n)
	}
}
