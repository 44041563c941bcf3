package gc_test

import (
	"context"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

func wantKind(t *testing.T, what string, err error, want eggs.Kind) {
	t.Helper()
	if eggs.KindOf(err) != want {
		t.Errorf("%s: %v, want %v", what, err, want)
	}
}

func in(d time.Duration) eggs.Time { return eggs.TimeOf(time.Now().Add(d)) }

// edgeOf returns the newest edge of a name to a file.
func edgeOf(t *testing.T, c *client.Client, dir eggs.InodeID, name string, file eggs.InodeID) (found history.Edge) {
	t.Helper()
	edges, err := history.Of(c).Edges(bg, dir, name, 0)
	require.NoError(t, err)
	for _, e := range edges {
		if e.Target == file {
			found = e
		}
	}
	if found.Attr == nil {
		t.Fatalf("file %v is gone from %q", file, name)
	}
	return found
}

func putLocked(t *testing.T, c *client.Client, dir eggs.InodeID, name string, lock eggs.ObjectLock) eggs.InodeID {
	t.Helper()
	return testtree.Write(bg, t, c, dir, name, make([]byte, 20_000), client.CreateOptions{ObjectLock: lock})
}

func allowDeleting(t *testing.T, c *client.Client) {
	require.NoError(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}}, 0))
}

// TestLockedFileKeepsItsName: no request moves a locked file to where its lock would not be, and write-behind does not
// acknowledge one.
func TestLockedFileKeepsItsName(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		near := memcluster.Mkdir(t, c, eggs.Root, "near")
		dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
		mount := w.ClientWith(client.Options{Lease: true, WriteBehind: true})
		memcluster.Put(t, mount, dir, "other", 1)
		lock := eggs.ObjectLock{Until: in(time.Hour)}
		file := putLocked(t, c, dir, "f", lock)
		for range 20 { // it would have regained write-behind by now
			memcluster.Put(t, mount, dir, "other", 1)
			time.Sleep(time.Second)
			_, _, _, err := mount.ReadDir(bg, dir, 0, 10, true)
			require.NoError(t, err)
			wantKind(t, "rename", mount.Rename(bg, dir, "f", dir, "g", false), eggs.Permission)
		}
		require.NoError(t, mount.Sync(bg))
		wantKind(t, "move within a shard", c.Rename(bg, dir, "f", near, "g", false), eggs.Permission)
		wantKind(t, "move", c.Rename(bg, dir, "f", eggs.Root, "g", false), eggs.Permission)
		wantKind(t, "exchange", c.Exchange(bg, dir, "f", "other"), eggs.Permission)
		wantKind(t, "reverse exchange", c.Exchange(bg, dir, "other", "f"), eggs.Permission)
		_, err := c.Join(bg, dir, "g", []client.Part{{Name: "f", ID: file, Size: 20_000}}, client.JoinOptions{})
		wantKind(t, "join", err, eggs.Permission)

		killed, err := c.Create(bg, dir, "f", client.CreateOptions{})
		require.NoError(t, err)
		_, err = killed.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, killed.(interface{ Archive(context.Context) error }).Archive(bg))
		require.NoError(t, c.Unlink(bg, dir, "f", 0))
		e := edgeOf(t, c, dir, "f", file)
		v := client.Version{Name: "f", Target: file, From: e.Time, Owned: true}
		wantKind(t, "undelete under another name", c.Undelete(bg, dir, v, "g", false), eggs.Permission)
		require.NoError(t, c.Undelete(bg, dir, v, "f", false))
		for _, by := range []*client.Client{c, mount} {
			if got, err := by.Lookup(bg, dir, "f"); err != nil || got.ObjectLock != lock || got.Origin != e.Origin {
				t.Errorf("restored: %+v, %v", got, err)
			}
		}
		memcluster.Check(t, c)
	})
}

// TestLockedVersionOutlivesCollector: neither a policy nor a purge destroys a locked version, in the file's shard or
// another. The versions after it go, and snapshot views don't show it in their place.
func TestLockedVersionOutlivesCollector(t *testing.T) {
	needs.Time(t)
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
		lock := eggs.ObjectLock{Until: in(48 * time.Hour), Compliance: true}
		files := map[string]eggs.InodeID{"put": putLocked(t, c, dir, "put", lock)}
		files["moved"] = memcluster.Put(t, c, eggs.Root, "f", 20_000)
		require.NoError(t, c.Move(bg, client.Move{
			FromDir: eggs.Root, From: "f", ToDir: dir, To: "moved", ObjectLock: lock,
		}))
		replaced := map[string]eggs.Time{}
		for name := range files {
			replaced[name] = edgeOf(t, c, dir, name, memcluster.Put(t, c, dir, name, 20_000)).Time
			for range 3 {
				memcluster.Put(t, c, dir, name, 20_000)
				require.NoError(t, c.Unlink(bg, dir, name, 0))
			}
		}
		require.NoError(t, c.Rmdir(bg, eggs.Root, "dir"))
		g := newCollector(c)
		collectAll(t, g)
		_, err := g.CollectNow(bg, 0, "")
		wantKind(t, "purge", err, eggs.Permission)
		if n := memcluster.Count(t, c); n.Files != 2 || n.Transient != 0 {
			t.Errorf("the shards hold %v", n)
		}
		for name, file := range files {
			e := edgeOf(t, c, dir, name, file)
			_, err := c.At(replaced[name]).Lookup(bg, dir, name)
			wantKind(t, "a view after its end", err, eggs.NotExist)
			// As a released collector asks, which knows no locks.
			_, err = c.Shard(bg, dir.Shard(), &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{
				RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
					Dir: uint64(dir), Name: name, Time: int64(e.Time), Target: uint64(file), Owned: true,
				},
			}})
			wantKind(t, "RemoveSnapshotEdge", err, eggs.Conflict)
			_, err = c.CDC(bg, &wire.CdcRequest{Op: &wire.CdcRequest_HardUnlink{HardUnlink: &wire.HardUnlink{
				Dir: uint64(dir), Name: name, Time: int64(e.Time), Target: uint64(file),
			}}})
			wantKind(t, "HardUnlink", err, eggs.Conflict)
		}
		memcluster.Check(t, c)
		w.Advance(49 * time.Hour)
		collectAll(t, newCollector(c))
		w.NothingLeft(c)
	})
}

// TestReleaseNeedsPolicy: what ends a lock early, with and without versions=deletable.
func TestReleaseNeedsPolicy(t *testing.T) {
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		dir, h, until := memcluster.Mkdir(t, c, eggs.Root, "dir"), history.Of(c), in(time.Hour)
		governance, compliance := eggs.ObjectLock{Until: until}, eggs.ObjectLock{Until: until, Compliance: true}
		hold, bypass := eggs.ObjectLock{LegalHold: true}, history.Conditions{BypassGovernance: true}
		for _, deletable := range []bool{false, true} {
			if deletable {
				allowDeleting(t, c)
			}
			for _, x := range []struct {
				lock                       eggs.ObjectLock
				deleted, bypassed, release bool // where the policy allows it
			}{{eggs.ObjectLock{}, true, true, true}, {governance, false, true, true}, {hold, false, false, true}, {lock: compliance}} {
				try := func(what string, allowed bool, f func(history.Edge) error) {
					err := f(edgeOf(t, c, dir, "f", putLocked(t, c, dir, "f", x.lock)))
					if allowed = allowed && deletable; allowed && err != nil || !allowed && eggs.KindOf(err) != eggs.Permission {
						t.Errorf("%s with %+v, deletable %v: %v", what, x.lock, deletable, err)
					}
				}
				try("delete", x.deleted, func(e history.Edge) error { return h.DeleteVersion(bg, e, history.Conditions{}) })
				try("bypass", x.bypassed, func(e history.Edge) error { return h.DeleteVersion(bg, e, bypass) })
				try("release", x.release, func(e history.Edge) error { return h.SetObjectLock(bg, e, eggs.ObjectLock{}, true) })
				if !x.deleted {
					try("weaken", false, func(e history.Edge) error { return h.SetObjectLock(bg, e, eggs.ObjectLock{}, false) })
				}
			}
		}
		e := edgeOf(t, c, dir, "f", putLocked(t, c, dir, "f", compliance))
		wantKind(t, "to governance", h.SetObjectLock(bg, e, governance, true), eggs.Permission)
		compliance.Until++
		require.NoError(t, h.SetObjectLock(bg, e, compliance, false))
		wantKind(t, "from an outdated lock", h.SetObjectLock(bg, e, compliance, false), eggs.Conflict)
		memcluster.Check(t, c)
	})
}

// TestDeleteVersionConditions: of two deletions that saw the same history, the second does not leave a wrong version
// current.
func TestDeleteVersionConditions(t *testing.T) {
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		allowDeleting(t, c)
		h := history.Of(c)
		for range 2 {
			memcluster.Put(t, c, eggs.Root, "f", 20_000)
		}
		require.NoError(t, c.Unlink(bg, eggs.Root, "f", 0))
		_, err := h.AddDeleteMarker(bg, eggs.Root, "f", 0)
		require.NoError(t, err)
		all, err := h.Edges(bg, eggs.Root, "f", 0)
		require.NoError(t, err)
		first, second, marker, top := all[0], all[1], all[2], all[3]
		restore := history.Conditions{Newest: marker.Time, Latest: &second, Restore: true}
		wantKind(t, "below a newer marker", h.DeleteVersion(bg, marker, restore), eggs.Conflict)
		require.NoError(t, h.DeleteVersion(bg, marker, history.Conditions{Latest: &top}))
		wantKind(t, "above a deleted marker", h.DeleteVersion(bg, top, history.Conditions{Latest: &marker}),
			eggs.Conflict)
		restore.Newest = top.Time
		require.NoError(t, h.DeleteVersion(bg, top, restore))
		wantKind(t, "an edge that was restored", h.DeleteVersion(bg, second, history.Conditions{}), eggs.Conflict)
		require.NoError(t, h.DeleteVersion(bg, first, history.Conditions{}))
		collectAll(t, newCollector(c))
		if e, err := c.Lookup(bg, eggs.Root, "f"); err != nil || e.Origin != second.Time || memcluster.Count(t, c).Files != 1 {
			t.Errorf("%+v, %v; the shards hold %v", e, err, memcluster.Count(t, c))
		}
		memcluster.Check(t, c)
	})
}

// TestEndedRetentionIsRefused: a shard whose time was ahead acknowledged locks that protected nothing.
func TestEndedRetentionIsRefused(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
		file, lock := memcluster.Put(t, c, dir, "f", 1), eggs.ObjectLock{Until: in(-time.Hour)}
		w, err := c.Create(bg, dir, "g", client.CreateOptions{ObjectLock: lock})
		require.NoError(t, err)
		_, err = w.Close(bg)
		wantKind(t, "put", err, eggs.Invalid)
		for _, to := range []eggs.InodeID{dir, eggs.Root} {
			err := c.Move(bg, client.Move{FromDir: dir, From: "f", ToDir: to, To: "g", ObjectLock: lock})
			wantKind(t, "move", err, eggs.Invalid)
		}
		wantKind(t, "set", history.Of(c).SetObjectLock(bg, edgeOf(t, c, dir, "f", file), lock, false), eggs.Invalid)
		memcluster.Check(t, c)
	})
}

// TestCollectorKeepsLatestMarker: the marker got the id of an earlier one when the version between them expired.
func TestCollectorKeepsLatestMarker(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		putLocked(t, c, eggs.Root, "f", eggs.ObjectLock{Until: in(time.Hour)})
		require.NoError(t, c.Unlink(bg, eggs.Root, "f", 0))
		file := memcluster.Put(t, c, eggs.Root, "f", 1)
		latest, err := history.Of(c).AddDeleteMarker(bg, eggs.Root, "f", file)
		require.NoError(t, err)
		remove := &wire.RemoveSnapshotEdge{
			Dir: uint64(eggs.Root), Name: "f", Time: int64(edgeOf(t, c, eggs.Root, "f", file).Time),
			Target: uint64(file), Owned: true,
		}
		_, err = c.Shard(bg, eggs.Root.Shard(), &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{RemoveSnapshotEdge: remove}})
		require.NoError(t, err)
		if last, err := history.Of(c).Edges(bg, eggs.Root, "f", 1); err != nil || last[0].Time != latest {
			t.Errorf("the last edge is %+v, %v; want the marker of %v", last, err, latest)
		}
	})
}
