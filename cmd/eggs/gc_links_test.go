package main

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestLossOfLinkedFile: 'gc --now' announces the old versions of a file with hard links once, and only if it will free
// them. It does nothing if it finds no loss.
func TestLossOfLinkedFile(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	memcluster.Put(t, c, eggs.Root, "x", 100)
	file, err := c.Link(t.Context(), eggs.Root, "x", eggs.Root, "y")
	require.NoError(t, err)
	memcluster.Put(t, c, file.Anchor, eggs.AnchorName, 10)
	want := func(files int, bytes int64, kept int, names ...string) {
		t.Helper()
		l := purgeLoss{linked: map[eggs.InodeID]*linkedLoss{}}
		for _, name := range names {
			require.NoError(t, l.add(t.Context(), c, purgeTarget{"/" + name, name, eggs.Root}))
		}
		if got := l.addLinked(); got != kept || l.files != files || l.bytes != bytes {
			t.Errorf("%v: %s, and %d kept; want %d files, %d bytes and %d", names, l, got, files, bytes, kept)
		}
	}
	want(0, 0, 1, "x")
	want(1, 100, 0, "x", "y")
	require.NoError(t, c.Unlink(t.Context(), eggs.Root, "y", 0))
	want(1, 10, 0, "y")
	want(1, 100, 0, "x")
	require.NoError(t, c.Unlink(t.Context(), eggs.Root, "x", 0))
	want(3, 120, 0, "x")
}
