package client_test

import (
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestRestoreThroughSymlink: undelete follows symlinks in a path as every other program does, also when what a symlink
// leads to is gone. With a time it follows the symlinks of that time.
func TestRestoreThroughSymlink(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	link := func(to string) {
		t.Helper()
		_, err := c.Symlink(bg, eggs.Root, "current", to, client.CreateOptions{})
		must(t, err)
	}
	above := mkdir(t, c, eggs.Root, "releases")
	five := mkdir(t, c, above, "5")
	put(t, c, above, "notes", []byte("right"))
	put(t, c, eggs.Root, "notes", []byte("wrong"))
	put(t, c, five, "f", []byte("5"))
	link("releases/5")
	at := moment()
	removeAll(t, c, above, "notes")
	removeAll(t, c, eggs.Root, "notes")
	removeAll(t, c, above, "5")

	there := func(want ...string) {
		t.Helper()
		for _, p := range []string{"/notes", "/releases/notes", "/releases/5/f"} {
			if _, err := c.Walk(bg, p); (err == nil) != slices.Contains(want, p) {
				t.Errorf("%s: %v", p, err)
			}
		}
	}
	restore(t, c, "/current/../notes", client.Restore{})
	there("/releases/notes")
	restore(t, c, "/current/f", client.Restore{})
	there("/releases/notes", "/releases/5/f")

	removeAll(t, c, five, "f")
	removeAll(t, c, eggs.Root, "current")
	link("nowhere")
	restore(t, c, "/current/f", client.Restore{At: at})
	there("/releases/notes", "/releases/5/f")
}

// A path costs one request for each name, and none for the root.
func TestWalkAsksOncePerName(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		put(t, c, eggs.Root, "f", []byte("x"))
		before := w.Count(wire.MethodShardQuery)
		_, err := c.Walk(bg, "/f")
		must(t, err)
		if n := w.Count(wire.MethodShardQuery) - before; n != 1 {
			t.Errorf("%d queries, want 1", n)
		}
		if a, err := c.Walk(bg, "/"); err != nil || a.ID != eggs.Root || a.Mode == 0 {
			t.Errorf("the root is %v, %v", a, err)
		}
	})
}
