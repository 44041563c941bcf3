package space_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/space"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/testtree"
)

func newCluster(t *testing.T) (*memcluster.World, *client.Client) {
	return memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
}

func inRoot(name string) space.Target { return space.Target{Dir: eggs.Root, Name: name} }

func count(t *testing.T, c *client.Client, targets ...space.Target) *space.Report {
	t.Helper()
	counter := space.Counter{Client: c, Depth: 1, Current: true, Past: true, Temp: spill.Config{Memory: 128}}
	r, err := counter.Count(t.Context(), targets...)
	require.NoError(t, err)
	return r
}

func purge(t *testing.T, c *client.Client, target space.Target) {
	t.Helper()
	r, err := gc.NewCollector(gc.Config{Client: c}).CollectNow(t.Context(), target.Dir, target.Name)
	if !r.Retained && !r.Locked {
		require.NoError(t, err)
	}
}

// past sums all deleted files and removed directories of the cluster, by another walk than that of a Counter.
func past(t *testing.T, c *client.Client) (files space.Tally, dirs int64) {
	seen := map[eggs.InodeID]bool{}
	w := treewalk.Walker{Client: c, Snapshots: true, Visit: func(e treewalk.Entry) error {
		if e.Snapshot && e.ID.IsDir() {
			dirs++
		} else if e.Snapshot && !seen[e.ID] {
			seen[e.ID] = true
			files.Add(space.Tally{Files: 1, Bytes: e.Attr.Size})
		}
		return nil
	}}
	require.NoError(t, w.Below(t.Context(), eggs.Root, "/"))
	require.NoError(t, w.Unnamed(t.Context()))
	return files, dirs
}

// randomChange does something in one of some trees. It ignores refusals for taken names and for crossing volumes.
func randomChange(t *testing.T, c *client.Client, rng *rand.Rand, tops []eggs.InodeID) {
	ctx, top := t.Context(), tops[rng.IntN(len(tops))]
	place := func(dir eggs.InodeID) (eggs.InodeID, string) {
		if sub, err := c.Lookup(ctx, dir, "sub"); err == nil && rng.IntN(2) == 0 {
			dir = sub.Target
		}
		return dir, fmt.Sprint(rng.IntN(3))
	}
	dir, name := place(top)
	toDir, to := place([]eggs.InodeID{top, tops[0]}[rng.IntN(2)])
	e, err := c.Lookup(ctx, dir, name)
	switch n := rng.IntN(20); {
	case err != nil || n < 2:
		memcluster.Put(t, c, dir, name, 1+rng.IntN(1000))
	case n < 8 && e.Anchor != 0:
		memcluster.Put(t, c, e.Anchor, eggs.AnchorName, 1+rng.IntN(1000))
	case n < 9:
		_ = c.Unlink(ctx, toDir, to, 0)
		_, _ = c.Link(ctx, dir, name, toDir, to)
	case n < 12:
		require.NoError(t, c.Unlink(ctx, dir, name, 0))
	case n < 14:
		_ = c.Rename(ctx, dir, name, toDir, to, false)
	case n < 15:
		copyFile(ctx, t, c, e.Target, toDir, to, true)
	case n < 16:
		_, err = c.MakeSnapshot(ctx, dir, fmt.Sprint("s", rng.Uint32()), client.SnapshotOptions{})
		require.NoError(t, err)
	case n < 17:
		all, err := c.NamedSnapshots(ctx)
		require.NoError(t, err)
		if len(all) > 0 {
			require.NoError(t, c.RemoveSnapshot(ctx, all[rng.IntN(len(all))]))
		}
	case dir == top:
		_, _ = c.Mkdir(ctx, top, "sub", client.CreateOptions{})
	default:
		memcluster.Empty(t, c, dir)
		_ = c.Rmdir(ctx, top, "sub")
	}
}

// TestDeletedIsWhatPurgeRemoves compares each count with the purge that follows it, in random trees with hard links,
// copies, removed directories, a volume and snapshots.
func TestDeletedIsWhatPurgeRemoves(t *testing.T) {
	needs.Time(t)
	for seed := range seed.Runs(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			_, c := newCluster(t)
			rng := rand.New(rand.NewPCG(seed, 1))
			tops := []eggs.InodeID{
				memcluster.Mkdir(t, c, eggs.Root, "a"), memcluster.Mkdir(t, c, eggs.Root, "b"),
				memcluster.MakeVolume(t, c, eggs.Root, "v", nil),
			}
			for round := range 8 {
				for range 50 {
					randomChange(t, c, rng, tops)
				}
				i := rng.IntN(4)
				target := []space.Target{inRoot("a"), inRoot("b"), inRoot("v"), {}}[i]
				all, r := count(t, c, space.Target{}), count(t, c, target)
				if row := all.Directories[i]; row.Deleted != r.Deleted || row.Current != r.Current {
					t.Fatalf("round %d: the row is %+v, and a count of its path %+v", round, row, r.Sums)
				}
				before, dirsBefore := past(t, c)
				all.Deleted.Add(all.Retained)
				if all.Deleted != before {
					t.Fatalf("round %d: %+v are counted, and %+v exist", round, all.Deleted, before)
				}
				purge(t, c, target)
				after, dirsAfter := past(t, c)
				removed := space.Tally{Files: before.Files - after.Files, Bytes: before.Bytes - after.Bytes}
				if removed != r.Deleted || dirsBefore-dirsAfter != r.DeletedDirs {
					t.Fatalf("round %d, %q: %+v and %d directories were counted; %+v and %d are removed",
						round, target.Name, r.Deleted, r.DeletedDirs, removed, dirsBefore-dirsAfter)
				}
			}
		})
	}
}

// TestLinkedFile: the old versions of a file with hard links count once, and only if a purge would free them.
func TestLinkedFile(t *testing.T) {
	_, c := newCluster(t)
	memcluster.Put(t, c, eggs.Root, "x", 100)
	file, err := c.Link(t.Context(), eggs.Root, "x", eggs.Root, "y")
	require.NoError(t, err)
	memcluster.Put(t, c, file.Anchor, eggs.AnchorName, 10)
	want := func(deleted, kept int64, targets ...space.Target) {
		t.Helper()
		if r := count(t, c, targets...); r.Deleted.Bytes != deleted || r.LinkedOutside.Bytes != kept {
			t.Errorf("%v: %+v, and %+v kept; want %d and %d bytes", targets, r.Deleted, r.LinkedOutside, deleted, kept)
		}
	}
	x, y := inRoot("x"), inRoot("y")
	want(0, 100, x, x)
	want(100, 0, x, y)
	require.NoError(t, c.Unlink(t.Context(), eggs.Root, "y", 0))
	want(10, 100, y)
	want(0, 100, x)
	versions, err := c.Versions(t.Context(), eggs.Root, "y")
	require.NoError(t, err)
	require.NoError(t, c.Undelete(t.Context(), eggs.Root, versions[len(versions)-1], "y", false))
	want(0, 100, x, y)
	require.NoError(t, c.Unlink(t.Context(), eggs.Root, "y", 0))
	want(110, 0, x, y)
	require.NoError(t, c.Unlink(t.Context(), eggs.Root, "x", 0))
	want(10, 110, x)
	want(130, 0, x, y)
}

// TestLongName: a name with more versions than a page has counts each once. One of them has a legal hold.
func TestLongName(t *testing.T) {
	_, c := newCluster(t)
	held := client.CreateOptions{ObjectLock: eggs.ObjectLock{LegalHold: true}}
	testtree.Write(t.Context(), t, c, eggs.Root, "f", []byte("held"), held)
	for range 1101 {
		memcluster.Put(t, c, eggs.Root, "f", 1)
	}
	for _, target := range []space.Target{{}, inRoot("f")} {
		if r := count(t, c, target); r.Current.Bytes != 1 || r.Deleted.Bytes != 1100 || r.Retained.Bytes != 4 {
			t.Errorf("%q: %+v", target.Name, r.Sums)
		}
	}
}
