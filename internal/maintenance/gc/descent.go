package gc

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// descent collects the removed directories of one page of a history depth-first, once a tree has too many names to
// track. It tracks theirs in a table of its own, so memory follows the tree's depth. A tree has only one goroutine.
type descent struct {
	h     *history
	outer *names // nil: the page needs no descent
	kept  int    // of h, before the page
}

// begin precedes each reading of a page.
func (d *descent) begin(ctx context.Context, edges []*wire.SnapshotEdge) {
	h := d.h
	wasDir := func(e *wire.SnapshotEdge) bool { return !e.Current && eggs.InodeID(e.Target).IsDir() }
	if d.outer != nil || !h.names.isFull() || !slices.ContainsFunc(edges, wasDir) {
		return
	}
	h.sendAllRemovals(ctx) // the outer table has their names
	d.outer, d.kept, h.names = h.names, h.kept, newNames()
	h.names.descend, h.names.above = true, h.dir
}

// repeats follows each reading. It reports whether it has collected directories, whose names the next one may remove.
func (d *descent) repeats(ctx context.Context) (bool, error) {
	h := d.h
	if d.outer == nil || !h.names.hasNew() {
		d.end()
		return false, nil
	}
	if err := h.send(ctx); err != nil {
		return false, err
	}
	h.kept = d.kept
	return true, h.collectUncovered(ctx)
}

func (d *descent) end() {
	if d.outer != nil {
		d.h.names, d.outer = d.outer, nil
	}
}
