package client_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// makeLevels makes a tree with so many subdirectories on each level, and returns the directories of the last one.
func makeLevels(t *testing.T, c *client.Client, top eggs.InodeID, widths ...int) (leaves []eggs.InodeID) {
	if len(widths) == 0 {
		return []eggs.InodeID{top}
	}
	for i := range widths[0] {
		leaves = append(leaves, makeLevels(t, c, mkdir(t, c, top, fmt.Sprint(i)), widths[1:]...)...)
	}
	return leaves
}

// listAsMount reads a directory as a mount does, whose kernel has first asked for its attributes.
func listAsMount(t *testing.T, c *client.Client, dir eggs.InodeID) []client.Entry {
	_, err := c.Stat(bg, dir)
	must(t, err)
	entries, _, end, err := c.ReadDirFiles(bg, dir, eggs.FirstNameHash-1, 1000)
	if err != nil || !end {
		t.Fatal(end, err)
	}
	return entries
}

func lookupID(t *testing.T, c *client.Client, dir eggs.InodeID, name string) eggs.InodeID {
	e, err := c.Lookup(bg, dir, name)
	must(t, err)
	return e.Target
}

// findBelow is find on a mount. It returns the number of names.
func findBelow(t *testing.T, c *client.Client, dir eggs.InodeID) (n int) {
	for _, e := range listAsMount(t, c, dir) {
		id := lookupID(t, c, dir, e.Name)
		if n++; id.IsDir() {
			n += findBelow(t, c, id)
		}
	}
	return n
}

func queriesOf(w *memcluster.World, f func()) int {
	before := w.Count(wire.MethodShardQuery)
	f()
	return w.Count(wire.MethodShardQuery) - before
}

// TestWalkLeasesAhead: a cold find of 800 directories, in a home and outside.
func TestWalkLeasesAhead(t *testing.T) {
	needs.Time(t)
	for _, inHome := range []bool{false, true} {
		bubble.Run(t, func(t *testing.T) {
			w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
			setShards(t, c, eggs.Root, inHome)
			top := mkdir(t, c, eggs.Root, "top")
			for _, dir := range makeLevels(t, c, top, 16, 7, 6) {
				put(t, c, dir, "f", nil)
			}
			walker := w.ClientWith(client.Options{Lease: true})
			for i, limit := range []int{320, 0} {
				names := 0
				n := queriesOf(w, func() { names = findBelow(t, walker, top) })
				if t.Logf("in a home: %t, walk %d: %d queries", inHome, i+1, n); n > limit || names != 800+672 {
					t.Errorf("it finds %d names, and may take %d queries", names, limit)
				}
			}
		})
	}
}

// TestWalkAfterPartialStat: a find in a Zarr array, after the kernel has asked for the attributes of some of the first
// level. The window was spent on the rest of that level, which the walk enters last, and so did not grow.
func TestWalkAfterPartialStat(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		setShards(t, c, eggs.Root, true)
		top := mkdir(t, c, eggs.Root, "top")
		makeLevels(t, c, top, 400, 1)
		for _, known := range []int{0, 64, 256} {
			walker := w.ClientWith(client.Options{Lease: true})
			var ids []eggs.InodeID
			for _, e := range listAsMount(t, walker, top)[:known] {
				ids = append(ids, e.Target)
			}
			_, err := walker.StatMany(bg, ids)
			must(t, err)
			names := 0
			n := queriesOf(w, func() { names = findBelow(t, walker, top) })
			if t.Logf("after a stat of %d directories: %d queries", known, n); n > 50 || names != 800 {
				t.Errorf("it finds %d names, and may take 50 queries", names)
			}
		}
	})
}

// TestOthersLeaseLittleAhead: ls and Python's imports list directories too, but are no walks.
func TestOthersLeaseLittleAhead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		top := mkdir(t, c, eggs.Root, "site-packages")
		makeLevels(t, c, top, 30, 10, 2)
		check := func(what string, limit int, program func(*client.Client)) {
			m := w.ClientWith(client.Options{Lease: true})
			program(m)
			time.Sleep(50 * time.Millisecond) // for work in the background
			if n := m.LeasedDirs(top); n == 0 || n > limit {
				t.Errorf("%s leases %d of 931 directories", what, n)
			}
		}
		check("ls", 1, func(m *client.Client) { listAsMount(t, m, top) })
		check("ls -l", 31, func(m *client.Client) {
			for _, e := range listAsMount(t, m, top) {
				lookupID(t, m, top, e.Name)
			}
		})
		check("a person's cd and ls", 4, func(m *client.Client) {
			dir := top
			for range 3 {
				listAsMount(t, m, dir)
				time.Sleep(time.Second / 2)
				dir = lookupID(t, m, dir, "1")
			}
		})
		check("importing from 13 directories", 931/20, func(m *client.Client) {
			listAsMount(t, m, top)
			for _, name := range []string{"3", "17", "29"} {
				pkg := lookupID(t, m, top, name)
				listAsMount(t, m, pkg)
				for _, name := range []string{"1", "5", "9"} {
					listAsMount(t, m, lookupID(t, m, pkg, name))
				}
			}
		})
	})
}

// TestWalkLeavesWriteBehind: a walk recalls no write-behind until it enters that directory, and then sees its files.
func TestWalkLeavesWriteBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		top := mkdir(t, c, eggs.Root, "top")
		makeLevels(t, c, top, 4, 8, 2)
		pruned := lookupID(t, c, top, "2")
		writer, walker := w.ClientWith(client.Options{WriteBehind: true}), w.ClientWith(client.Options{Lease: true})
		for _, e := range listAsMount(t, c, pruned) {
			for i := range 3 {
				memcluster.Put(t, writer, e.Target, fmt.Sprint("f", i), 0)
			}
		}
		if n, _ := writer.Deferred(); n < 8 {
			t.Fatalf("%d changes were deferred", n)
		}
		recalls := w.Recalls()
		for _, e := range listAsMount(t, walker, top) {
			if e.Target != pruned {
				findBelow(t, walker, lookupID(t, walker, top, e.Name))
			}
		}
		if n := queriesOf(w, func() { listAsMount(t, walker, pruned) }); n > 0 || w.Recalls() > recalls {
			t.Errorf("%d recalls, and %d queries for a directory beside the walk", w.Recalls()-recalls, n)
		}
		if n := findBelow(t, walker, pruned); n != 8*(1+2+3) {
			t.Errorf("the walk finds %d names", n)
		}
	})
}

// TestEnvironmentStaysCached: several mounts share an environment of 20,000 links in one shard.
func TestEnvironmentStaysCached(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		const mounts, dirs, files = 5, 400, 50
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		setShards(t, c, eggs.Root, true)
		home := mkdir(t, c, eggs.Root, "anna")
		env := mkdir(t, c, home, "env")
		cache := makeLevels(t, c, mkdir(t, c, home, "pkgs"), dirs)
		var all sync.WaitGroup
		for i, to := range makeLevels(t, c, env, 20, dirs/20) {
			all.Go(func() {
				for j := range files {
					put(t, c, cache[i], fmt.Sprint(j), nil)
					_, err := c.Link(bg, cache[i], fmt.Sprint(j), to, fmt.Sprint(j))
					must(t, err)
				}
			})
		}
		all.Wait()
		time.Sleep(time.Minute)
		var walkers []*client.Client
		for range mounts {
			walkers = append(walkers, w.ClientWith(client.Options{Lease: true}))
		}
		for i, limit := range []int{mounts * dirs / 2, 0} {
			n := queriesOf(w, func() {
				for _, m := range walkers {
					all.Go(func() {
						if n := findBelow(t, m, env); n != 20+dirs+dirs*files {
							t.Errorf("%d names", n)
						}
					})
				}
				all.Wait()
			})
			if t.Logf("walks %d: %d queries", i+1, n); n > limit {
				t.Errorf("that is more than %d", limit)
			}
		}
	})
}
