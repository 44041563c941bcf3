package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func flockOf(name string, write bool, files ...uint64) *wire.NameLocks {
	l := flock(name, write)
	l.Files = files
	return l
}

// TestLocksConflictByFile: locks on one file conflict under any names, so a rename does not free it. The checker, which
// runs at the end, compares the index by file with the locks.
func TestLocksConflictByFile(t *testing.T) {
	inBubble(t, func(_ *registeredShard, a, b *registeredClient) {
		a.create(eggs.Other, &wire.Register{})
		b.create(eggs.Other, &wire.Register{})
		want := func(conflict bool, l *wire.NameLocks) {
			t.Helper()
			tested := b.testLock(l).GetTestLock().GetConflict()
			if got := b.lock(eggs.Other, l); (got != nil) != conflict || (tested != nil) != conflict {
				t.Fatalf("%v: SetLocks meets %v, and TestLock %v; want a conflict: %v", l, got, tested, conflict)
			}
			b.lock(eggs.Other, &wire.NameLocks{Name: l.Name, Kind: l.Kind})
		}
		a.lock(eggs.Other, flockOf("old", false, 1, 2, 2))
		want(true, flockOf("new", true, 3, 2))
		want(true, flockOf("old", true, 3))
		want(false, flockOf("new", false, 2))
		want(false, flockOf("new", true, 3))
		posix := flockOf("new", true, 2)
		posix.Kind = wire.NameLocks_POSIX
		want(false, posix)

		widened := flockOf("old", true, 1)
		widened.Widened = true
		a.lock(eggs.Other, widened)
		want(false, flockOf("new", true, 2))
		if c := b.lock(eggs.Other, flockOf("new", false, 1)); !c.GetWidened() {
			t.Errorf("the conflict with a widened lock is %v", c)
		}
		a.lock(eggs.Other, &wire.NameLocks{Name: "old"})
		want(false, flockOf("new", true, 1))

		a.lock(eggs.Other, flock("old", true)) // as before an upgrade
		b.lock(eggs.Other, flockOf("new", true, 1))
		if c := a.lock(eggs.Other, flockOf("old", false, 1)); c != nil {
			t.Errorf("weakening a lock that began without files meets %v", c)
		}
		a.lock(eggs.TooLarge, flockOf("many", true, make([]uint64, wire.MaxLockFiles+1)...))
	})
}

// TestLockFilesNeedVersion: replicas of an older binary store only the ranges, so all must until the upgrade is complete.
func TestLockFilesNeedVersion(t *testing.T) {
	l := flockOf("f", true, make([]uint64, wire.MaxLockFiles+1)...)
	l.Widened = true
	g := registrar{&apply{m: &Machine{}, entry: &wire.ShardEntry{Version: wire.LockFilesVersion - 1}}}
	if got, err := g.storable(&registration{}, l); err != nil || got.Files != nil || got.Widened {
		t.Errorf("stored %v, %v; want only the ranges", got, err)
	}
}
