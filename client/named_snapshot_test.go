package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
)

func makeSnapshot(t *testing.T, c *client.Client, dir eggs.InodeID, name string) client.NamedSnapshot {
	t.Helper()
	s, err := c.MakeSnapshot(bg, dir, name, client.SnapshotOptions{})
	must(t, err)
	return s
}

// namesByPages lists a directory with one entry in each request.
func namesByPages(t *testing.T, c client.API, dir eggs.InodeID) (names []string) {
	t.Helper()
	for page, err := range client.EntryPages(bg, c, dir, 1, true) {
		must(t, err)
		for _, e := range page {
			names = append(names, e.Name)
		}
	}
	slices.Sort(names)
	return names
}

// TestSnapshotListingAndACL: pages skip the names of other times, and attributes are those of the snapshot.
func TestSnapshotListingAndACL(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "d")
	f := put(t, c, dir, "a", nil)
	put(t, c, dir, "b", nil)
	mkdir(t, c, dir, "c")
	must(t, c.Unlink(bg, dir, "before", put(t, c, dir, "before", nil)))
	must(t, c.SetXattr(bg, f, client.AccessACL, sharedACL(0o670), false, false))
	view := c.InSnapshot(makeSnapshot(t, c, dir, "s"))
	must(t, c.RemoveXattr(bg, f, client.AccessACL))
	must(t, c.Unlink(bg, dir, "b", 0))
	for i := range 10 {
		put(t, c, dir, fmt.Sprint("after", i), nil)
	}
	if got := namesByPages(t, view, dir); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the snapshot lists %v", got)
	}
	a, err := view.Walk(bg, "/../a")
	if err != nil || a.Mode != 0o670 || !bytes.Equal(a.Xattrs[client.AccessACL], sharedACL(0o670)) {
		t.Errorf("mode %o, with %v: %v", a.Mode, a.Xattrs, err)
	}
	wantKind(t, view.Unlink(bg, dir, "a", 0), eggs.ReadOnly)
}

// TestSnapshotRemovedWhileEpochStays: another snapshot keeps the epoch pinned, so shards still answer. What the
// collector has freed must not look deleted, not even to a reader that is already open.
func TestSnapshotRemovedWhileEpochStays(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := memcluster.NewWithPolicy(t, memcluster.Config{Network: inMemory(t)}, memcluster.Policy(0, 0))
		dir := mkdir(t, c, eggs.Root, "d")
		f := memcluster.Put(t, c, dir, "f", 100_000)
		other := mkdir(t, c, eggs.Root, "other")
		w.SlowCommits(time.Millisecond) // the requests that arrive during one attempt share the next
		var makers errgroup.Group
		for i, root := range []eggs.InodeID{other, other, dir} {
			makers.Go(func() error {
				_, err := c.MakeSnapshot(bg, root, fmt.Sprint("s", i), client.SnapshotOptions{})
				return err
			})
			time.Sleep(20 * time.Millisecond) // it has arrived, and an attempt takes 256 commits
		}
		must(t, makers.Wait())
		all, err := c.NamedSnapshots(bg)
		if err != nil || len(all) != 3 || all[1].Epoch != all[2].Epoch {
			t.Fatalf("%+v, %v", all, err)
		}
		s, _, err := c.FindSnapshot(bg, "/d", "s2")
		must(t, err)
		view := c.InSnapshot(s)
		r, err := view.Open(bg, f)
		must(t, err)
		defer r.Close()
		must(t, errors.Join(c.Unlink(bg, dir, "f", f), c.RemoveSnapshot(bg, s)))
		collectAll(t, c)
		_, lookup := view.Lookup(bg, dir, "f")
		_, _, _, list := view.ReadDir(bg, dir, 0, 10, false)
		_, stat := view.Stat(bg, f)
		_, open := view.Open(bg, f)
		_, read := r.ReadAt(make([]byte, 10), 0)
		_, viewed := r.(client.Viewer).View(make([]byte, 10), 0)
		for i, err := range []error{lookup, list, stat, open, read, viewed} {
			if eggs.KindOf(err) != eggs.Stale || !errors.Is(err, client.ErrSnapshotRemoved) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}

// TestSnapshotHasWriteBehind: a snapshot has what this client and another have acknowledged but not sent.
func TestSnapshotHasWriteBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		var want []string
		for i, c := range []*client.Client{x.wb, x.other} {
			for range 5 {
				want = append(want, fmt.Sprint("f", len(want)))
				x.put(want[len(want)-1])
			}
			view := x.other.InSnapshot(makeSnapshot(t, c, x.dir, fmt.Sprint("s", i)))
			if got := namesByPages(t, view, x.dir); !slices.Equal(got, want) {
				t.Errorf("the snapshot of client %d has %v", i, got)
			}
		}
		fresh := mkdir(t, x.wb, x.dir, "fresh")
		id := put(t, x.wb, fresh, "f", content(100_000))
		view := x.wb.InSnapshot(makeSnapshot(t, x.wb, fresh, "s"))
		if a, err := view.Walk(bg, "/f"); err != nil || a.ID != id {
			t.Fatalf("the snapshot of a pending directory: %v", err)
		}
		wantContent(t, view, id, content(100_000))
	})
}

// TestFindSnapshot: the nearest root wins, and a confined client sees no root above its volume.
func TestFindSnapshot(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	volume := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
	dir := mkdir(t, c, volume, "d")
	sub := mkdir(t, c, dir, "sub")
	_, err := c.Symlink(bg, dir, "link", "/v/d/sub", client.CreateOptions{})
	must(t, err)
	top, outer, inner := makeSnapshot(t, c, eggs.Root, "top"), makeSnapshot(t, c, dir, "s"), makeSnapshot(t, c, sub, "s")
	confined := w.ConfinedClient(volume, client.Options{})
	for _, x := range []struct {
		c     *client.Client
		path  string
		want  client.NamedSnapshot
		below string
	}{
		{c, "/", top, "/"},
		{c, "/v/d/sub/", top, "/v/d/sub"},
		{c, "/v/d/no/x", outer, "/no/x"},
		{c, "/v/d/sub/x", inner, "/x"},
		{c, "/v/d/sub/..", outer, "/"},
		{c, "/v/d/link", outer, "/link"},
		{c, "/v/d/link/x", outer, "/sub/x"},
		{c, client.SnapshotRoot{ID: dir}.IDPath() + "/sub", outer, "/sub"},
		{confined, "/d/sub", inner, "/"},
	} {
		if s, below, err := x.c.FindSnapshot(bg, x.path, x.want.Name); err != nil || s != x.want || below != x.below {
			t.Errorf("%s: %+v, %s, %v", x.path, s, below, err)
		}
	}
	_, _, err = confined.FindSnapshot(bg, "/d", "top")
	wantKind(t, err, eggs.NotExist)
	for c, want := range map[*client.Client][]client.NamedSnapshot{c: {top, inner}, confined: {inner}} {
		if got, err := c.SnapshotsContaining(bg, sub); err != nil || !slices.Equal(got, want) {
			t.Errorf("the snapshots that contain sub: %+v, %v", got, err)
		}
	}
}

// TestSnapshotOfAnotherKeyHidesNone: a restricted key cannot put its snapshot in the place of part of an operator's.
func TestSnapshotOfAnotherKeyHidesNone(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	volume := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
	sub := mkdir(t, c, volume, "sub")
	operators := makeSnapshot(t, c, volume, "s")
	makeSnapshot(t, w.ConfinedClient(volume, client.Options{}), sub, "s")
	_, _, err := c.FindSnapshot(bg, "/v/sub/f", "s")
	wantKind(t, err, eggs.Conflict)
	if s, _, err := c.FindSnapshot(bg, client.SnapshotRoot{ID: volume}.IDPath()+"/sub", "s"); err != nil || s != operators {
		t.Errorf("by the root's id: %+v, %v", s, err)
	}
	if s, err := c.SnapshotContaining(bg, sub, "s"); err != nil || s != operators {
		t.Errorf("by the directory: %+v, %v", s, err)
	}
}

// TestScheduleOfCollectedRoot: a schedule outlives its directory, and can still be found and removed.
func TestScheduleOfCollectedRoot(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	dir := mkdir(t, c, eggs.Root, "d")
	must(t, c.ScheduleSnapshots(bg, dir, client.SnapshotPeriod{Name: "weekly", Keep: 2}))
	var all []client.NamedSnapshot
	wait.Until(t, "the first snapshot", func() bool {
		all, _ = c.NamedSnapshots(bg, dir)
		return len(all) > 0
	})
	must(t, c.Rmdir(bg, eggs.Root, "d"))
	wantRoot := func(path string) {
		t.Helper()
		collectAll(t, c)
		roots, err := c.SnapshotRoots(bg, dir)
		if err != nil || roots[dir] != (client.SnapshotRoot{ID: dir, Path: path, Removed: true}) {
			t.Errorf("%+v, %v; want %s", roots, err, path)
		}
	}
	wantRoot("/d")
	must(t, c.RemoveSnapshot(bg, all[0]))
	wantRoot("/@" + dir.String())
	schedules, err := c.SnapshotSchedules(bg)
	if err != nil || len(schedules) != 1 || !schedules[0].Suspended || schedules[0].Periods[0].Last != all[0].Time {
		t.Errorf("%+v, %v", schedules, err)
	}
	must(t, c.ScheduleSnapshots(bg, dir))
	wantKind(t, c.ScheduleSnapshots(bg, dir), eggs.NotExist)
}
