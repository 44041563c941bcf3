package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestLeasesSeeEachOther: one client's change is visible at once to another one that reads from its lease cache.
func TestLeasesSeeEachOther(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		a, b := w.ClientWith(client.Options{Lease: true}), w.ClientWith(client.Options{Lease: true})
		ctx := context.Background()
		dir, err := a.Mkdir(ctx, eggs.Root, "dir", client.CreateOptions{Mode: 0o755})
		must(t, err)
		for i := range 50 {
			name := fmt.Sprint(i % 7)
			for _, c := range []*client.Client{a, b} {
				if _, err := c.Lookup(ctx, dir.ID, name); err != nil && !errors.Is(err, eggs.NotExist) {
					t.Fatal(err)
				}
			}
			from, to := a, b
			if i%2 == 1 {
				from, to = b, a
			}
			made, err := from.Symlink(ctx, dir.ID, name, fmt.Sprint("target", i), client.CreateOptions{})
			must(t, err)
			e, err := to.Lookup(ctx, dir.ID, name)
			if err != nil || e.Target != made.ID {
				t.Fatalf("%d: %v, %v; %v was made", i, e.Target, err, made.ID)
			}
			mtime := eggs.Time(i) * 1e9
			_, err = to.SetAttr(ctx, e.Target, client.SetAttr{Mtime: &mtime})
			must(t, err)
			if at, err := from.Stat(ctx, e.Target); err != nil || at.Mtime != mtime {
				t.Fatalf("%d: %v, %v", i, at.Mtime, err)
			}
			must(t, to.Unlink(ctx, dir.ID, name, 0))
			if e, err := from.Lookup(ctx, dir.ID, name); !errors.Is(err, eggs.NotExist) {
				t.Fatalf("%d: %v is still there: %v", i, e, err)
			}
		}
	})
}

// leasing returns a world with two clients that lease, and a directory that the first one has leased.
func leasing(t *testing.T) (w *memcluster.World, a, b *client.Client, dir eggs.InodeID) {
	w = memcluster.New(t, memcluster.Config{Network: inMemory(t)})
	a, b = w.ClientWith(client.Options{Lease: true}), w.ClientWith(client.Options{Lease: true})
	dir = memcluster.Mkdir(t, a, eggs.Root, "dir")
	if _, err := a.Lookup(bg, dir, "none"); !errors.Is(err, eggs.NotExist) {
		t.Fatal(err)
	}
	return w, a, b, dir
}

// TestSecondWalk: a walk over a tree costs a request for each level and shard, and the next one none.
func TestSecondWalk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, a, b, dir := leasing(t)
		const dirs, files = 20, 10
		for i := range dirs {
			sub := memcluster.Mkdir(t, a, dir, fmt.Sprint("sub", i))
			for j := range files {
				memcluster.Put(t, a, sub, fmt.Sprint(j), 1)
			}
		}
		var walk func(eggs.InodeID) int
		walk = func(id eggs.InodeID) (n int) {
			entries, _, end, err := b.ReadDir(bg, id, 0, 1000, false)
			if err != nil || !end {
				t.Fatal(end, err)
			}
			var dirs []eggs.InodeID
			for _, e := range entries {
				if e.Target.IsDir() {
					dirs = append(dirs, e.Target)
				}
			}
			all, err := b.StatMany(bg, dirs)
			if err != nil || len(all) != len(dirs) || len(all) > 0 && all[0].ID != dirs[0] {
				t.Fatal(all, err)
			}
			for _, e := range entries {
				found, err := b.Lookup(bg, id, e.Name)
				must(t, err)
				if at, err := b.Stat(bg, found.Target); err != nil || at.ID != e.Target {
					t.Fatal(at, err)
				}
				if n++; e.Target.IsDir() {
					n += walk(e.Target)
				}
			}
			return n
		}
		for i, want := range []int{2, 0} {
			before := w.Count(wire.MethodShardQuery)
			if n := walk(dir); n != dirs*(files+1) {
				t.Fatalf("found %d names", n)
			}
			if n := w.Count(wire.MethodShardQuery) - before; n != want {
				t.Errorf("walk %d took %d requests, want %d", i+1, n, want)
			}
		}
	})
}

// TestSubdirectoryPrefetch: after a few subdirectories of a listing are looked up one by one, the others are
// prefetched.
func TestSubdirectoryPrefetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, a, b, dir := leasing(t)
		const dirs, looks = 40, 10
		for i := range dirs {
			memcluster.Mkdir(t, a, dir, fmt.Sprint(i))
		}
		before := w.Count(wire.MethodShardQuery)
		entries, _, _, err := b.ReadDir(bg, dir, 0, 1000, false)
		if err != nil || len(entries) != dirs {
			t.Fatal(len(entries), err)
		}
		for i, e := range entries {
			if i == looks {
				wait.Until(t, "all directories are fetched", func() bool {
					return b.LeasedDirs(dir) == 1+dirs
				})
			}
			if found, err := b.Lookup(bg, dir, e.Name); err != nil || found.Attr == nil || found.Attr.ID != e.Target {
				t.Fatal(found, err)
			}
		}
		if n := w.Count(wire.MethodShardQuery) - before; n > 1+looks {
			t.Errorf("%d requests for %d subdirectories", n, dirs)
		}
	})
}

// TestListingPrefetch: after a few misses in a large directory, the listing is prefetched.
func TestListingPrefetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		a := w.ClientWith(client.Options{WriteBehind: true})
		dir := memcluster.Mkdir(t, a, eggs.Root, "dir")
		const files = 3000
		for i := range files {
			memcluster.Put(t, a, dir, fmt.Sprint(i), 0)
		}
		b := w.ClientWith(client.Options{Lease: true})
		_, err := b.Lookup(bg, dir, "0")
		must(t, err)
		before := w.Count(wire.MethodShardQuery)
		for i := range files {
			_, err := b.Lookup(bg, dir, fmt.Sprint(i))
			must(t, err)
		}
		if n := w.Count(wire.MethodShardQuery) - before; n > files/10 {
			t.Errorf("%d queries for %d names", n, files)
		}
	})
}
