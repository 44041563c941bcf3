package client_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestLayoutOfLinkedFile: a new version has the most parity that a directory of its names asks for, and with one name
// left the layout of that directory. It kept the layout of its first link.
func TestLayoutOfLinkedFile(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	withParity := func(name string, parity uint32) eggs.InodeID {
		dir := mkdir(t, c, eggs.Root, name)
		span := &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 1 << 20, D: 1, P: parity}}}
		must(t, c.SetPolicy(bg, dir, &wire.Policies{Span: span}, 0))
		return dir
	}
	low, high := withParity("low", 1), withParity("high", 3)
	put(t, c, low, "f", nil)
	anchor := link(t, c, low, "f", high, "f").Anchor
	wantBlocks := func(want int) {
		t.Helper()
		before := w.Blocks()
		memcluster.Put(t, c, anchor, eggs.AnchorName, 100_000)
		if got := w.Blocks() - before; got != want {
			t.Errorf("the new version has %d blocks, want %d", got, want)
		}
	}
	wantBlocks(4)
	must(t, c.Unlink(bg, high, "f", 0))
	wantBlocks(2)
	must(t, c.Rename(bg, low, "f", withParity("middle", 2), "f", false))
	wantBlocks(3)
}
