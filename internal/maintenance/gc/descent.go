package gc

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// descent collects the removed directories of one page of a history depth-first, once a sweep has too many names to
// track. It tracks theirs in a table of its own, so memory follows the tree's depth.
type descent struct {
	h     *history
	outer *sweep // nil: the page needs no descent
	kept  int    // of h, before the page
}

// begin precedes each reading of a page.
func (d *descent) begin(ctx context.Context, edges []*wire.SnapshotEdge) {
	h := d.h
	wasDir := func(e *wire.SnapshotEdge) bool { return !e.Current && eggs.InodeID(e.Target).IsDir() }
	if d.outer != nil || !h.names.isFull() || !slices.ContainsFunc(edges, wasDir) {
		return
	}
	h.sendAllRemovals(ctx) // their names may be on this page
	d.outer, d.kept, h.sweep = h.sweep, h.kept, &sweep{collection: h.collection, names: newNames()}
	h.names.descend, h.names.above = d.outer.names.descend, h.dir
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
		d.h.sweep, d.outer = d.outer, nil
	}
}
