package gc_test

import (
	"bytes"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

const sharedSize = 200_000

// withSource runs a test with a file "source", and a directory of another shard. Nothing may be left after it.
func withSource(t *testing.T, f func(t *testing.T, w *memcluster.World, c *client.Client, s *client.Attr, dir eggs.InodeID)) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
		a, err := c.Stat(bg, memcluster.Put(t, c, eggs.Root, "source", sharedSize))
		require.NoError(t, err)
		if dir.Shard() == a.ID.Shard() {
			t.Fatal("the directory is in the root's shard")
		}
		f(t, w, c, &a, dir)
		memcluster.Check(t, c)
		memcluster.Empty(t, c, eggs.Root)
		time.Sleep(time.Second) // for the scraps
		collect(t, c)
		w.NothingLeft(c)
	})
}

// TestSourceCollectedBeforeCopy: the copy is refused, and does not refer to erased blocks.
func TestSourceCollectedBeforeCopy(t *testing.T) {
	withSource(t, func(t *testing.T, _ *memcluster.World, c *client.Client, s *client.Attr, dir eggs.InodeID) {
		w, err := c.CreateCopy(bg, s, dir, "copy", client.CreateOptions{})
		require.NoError(t, err)
		require.NoError(t, c.Unlink(bg, eggs.Root, "source", 0))
		collectAll(t, gc.NewCollector(gc.Config{Client: c}))
		_, err = w.Close(bg)
		wantKind(t, "close", err, eggs.NotExist)
	})
}

// TestCopyOutlivesSource: the collector keeps the spans, but not the file.
func TestCopyOutlivesSource(t *testing.T) {
	withSource(t, func(t *testing.T, world *memcluster.World, c *client.Client, s *client.Attr, dir eggs.InodeID) {
		want, blocks := testtree.Read(t, c, s.ID), world.Blocks()
		w, err := c.CreateCopy(bg, s, dir, "copy", client.CreateOptions{})
		require.NoError(t, err)
		world.Lose(wire.MethodCdc, 1)
		_, err = w.Close(bg)
		require.NoError(t, err)
		require.NoError(t, c.Unlink(bg, eggs.Root, "source", 0))
		collect(t, c)
		if got := testtree.Read(t, c, w.ID()); !bytes.Equal(got, want) || world.Blocks() != blocks {
			t.Errorf("the copy has %d bytes, and there are %d blocks; want %d", len(got), world.Blocks(), blocks)
		}
		_, err = c.CreateCopy(bg, s, dir, "again", client.CreateOptions{})
		wantKind(t, "a copy of the deleted file", err, eggs.NotExist)
	})
}

// TestRefusedCopy: a copy whose name in another shard is refused can be closed again, or archived.
func TestRefusedCopy(t *testing.T) {
	withSource(t, func(t *testing.T, _ *memcluster.World, c *client.Client, s *client.Attr, dir eggs.InodeID) {
		want := append(testtree.Read(t, c, s.ID), "tail"...)
		memcluster.Put(t, c, dir, "taken", 1)
		for _, archive := range []bool{false, true} {
			w, err := c.CreateCopy(bg, s, dir, "taken", client.CreateOptions{IfAbsent: true, KeepOpen: true})
			require.NoError(t, err)
			_, err = w.Write([]byte("tail"))
			require.NoError(t, err)
			w.SetXattrs(map[string][]byte{"user.first": {1}})
			_, err = w.Close(bg)
			wantKind(t, "close", err, eggs.Exist)
			if a, err := c.Stat(bg, w.ID()); err != nil || !a.Transient || a.Linking {
				t.Errorf("after the refusal: %+v, %v", a, err)
			}
			if w.SetXattrs(nil); archive {
				err = w.(client.FileWriter).Archive(bg)
			} else {
				w.Rename("free")
				_, err = w.Close(bg)
			}
			require.NoError(t, err)
			a, err := c.Stat(bg, w.ID())
			if err != nil || a.Unfinished != archive || len(a.Xattrs) > 0 || !bytes.Equal(testtree.Read(t, c, a.ID), want) {
				t.Errorf("archive=%v: %+v, %v", archive, a, err)
			}
		}
	})
}

// TestRetain: a retained file stays readable for as long as its client lives, and is collected after that has died.
func TestRetain(t *testing.T) {
	needs.Time(t)
	withSource(t, func(t *testing.T, world *memcluster.World, c *client.Client, s *client.Attr, _ eggs.InodeID) {
		want, got := testtree.Read(t, c, s.ID), make([]byte, sharedSize)
		w, err := c.Retain(bg, s.ID)
		require.NoError(t, err)
		require.NoError(t, c.Unlink(bg, eggs.Root, "source", 0))
		time.Sleep(3 * time.Hour)
		collect(t, c)
		if _, err := w.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the retained file has other bytes: %v", err)
		}
		w.(client.FileWriter).Leave()
		time.Sleep(3 * time.Hour)
	})
}

// TestAbortOfHolder: a published file shares the spans of an unfinished one. Repair must cover them when that is
// aborted, also if the client ends at once.
func TestAbortOfHolder(t *testing.T) {
	needs.Time(t)
	withSource(t, func(t *testing.T, world *memcluster.World, c *client.Client, s *client.Attr, _ eggs.InodeID) {
		mount, want := world.Client(), testtree.Read(t, c, s.ID)
		stream, err := mount.Create(bg, eggs.Root, "f", client.CreateOptions{})
		require.NoError(t, err)
		_, err = stream.Write(want)
		require.NoError(t, err)
		require.NoError(t, stream.(share.Writer).EndSpan())
		src, err := stream.(share.Provider).Source()
		require.NoError(t, err)
		version, err := mount.Create(bg, eggs.Root, "f", client.CreateOptions{})
		require.NoError(t, err)
		extents, err := version.(share.Writer).Extents(src, []share.Range{{Size: sharedSize}})
		require.NoError(t, err)
		require.NoError(t, version.(share.Writer).Share(src, extents[0]))
		_, err = version.Close(bg)
		require.NoError(t, err)
		world.SlowCommits(time.Second)
		stream.Abort()
		if left, _, _, err := c.ListTransient(bg, stream.ID().Shard(), 0, 10, false); err != nil || len(left) > 0 {
			t.Errorf("still under construction: %v, %v", left, err)
		}
		world.SlowCommits(0)
		require.NoError(t, mount.Close())
		if collect(t, c); !bytes.Equal(testtree.Read(t, c, version.ID()), want) {
			t.Error("the version has other bytes")
		}
	})
}

// TestJoinOfSharedFiles: a join does not move spans away from under a copy.
func TestJoinOfSharedFiles(t *testing.T) {
	withSource(t, func(t *testing.T, _ *memcluster.World, c *client.Client, s *client.Attr, dir eggs.InodeID) {
		want, parts := testtree.Read(t, c, s.ID), []client.Part{{Name: "source", ID: s.ID, Size: s.Size}}
		var copies []eggs.InodeID
		for _, in := range []eggs.InodeID{eggs.Root, dir} {
			w, err := c.CreateCopy(bg, s, in, "copy", client.CreateOptions{})
			require.NoError(t, err)
			_, err = w.Close(bg)
			require.NoError(t, err)
			copies = append(copies, w.ID())
		}
		parts = append(parts, client.Part{Name: "copy", ID: copies[0], Size: s.Size})
		a, err := c.Join(bg, eggs.Root, "joined", parts, client.JoinOptions{})
		require.NoError(t, err)
		collect(t, c)
		if !bytes.Equal(testtree.Read(t, c, a.ID), bytes.Repeat(want, 2)) || !bytes.Equal(testtree.Read(t, c, copies[1]), want) {
			t.Error("the joined file or the copy has other bytes")
		}
	})
}

// TestLockedCopy: a locked copy keeps the spans of its source, and counts in full towards its quota.
func TestLockedCopy(t *testing.T) {
	needs.Time(t)
	withSource(t, func(t *testing.T, _ *memcluster.World, c *client.Client, s *client.Attr, dir eggs.InodeID) {
		require.NoError(t, c.SetPolicy(bg, dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: sharedSize + 1}}, 0))
		want, lock := testtree.Read(t, c, s.ID), eggs.ObjectLock{Until: in(time.Hour), Compliance: true}
		w, err := c.CreateCopy(bg, s, dir, "locked", client.CreateOptions{ObjectLock: lock})
		require.NoError(t, err)
		_, err = w.Close(bg)
		require.NoError(t, err)
		second, err := c.CreateCopy(bg, s, dir, "second", client.CreateOptions{})
		if err == nil {
			_, err = second.Close(bg)
		}
		wantKind(t, "a second copy", err, eggs.Quota)
		require.NoError(t, c.Unlink(bg, eggs.Root, "source", 0))
		require.NoError(t, c.Unlink(bg, dir, "locked", 0))
		if collect(t, c); !bytes.Equal(testtree.Read(t, c, w.ID()), want) {
			t.Error("the locked version has other bytes")
		}
		time.Sleep(2 * time.Hour)
	})
}
