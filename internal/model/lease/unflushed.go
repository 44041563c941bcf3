package lease

import (
	"maps"
	"slices"

	"eggsfs/eggs"
)

// A holder that misses the recall of an exclusive lease delays nobody, but may still send changes that it has
// acknowledged. Whoever is about to refuse those asks the table first.

// maxForgotten bounds Table.forgotten. Most of its holders have exited, so the oldest one is dropped.
const maxForgotten = 4096

// noteForgotten remembers that a forgotten holder may have pending changes in any directory. Its generation is the
// number of the recall that asks for them, since no other recall has that number. mu is held.
func (t *Table) noteForgotten(h *holder) {
	if !h.exclusive && !slices.ContainsFunc(t.flushes, func(r *recall) bool { return h.pending[r.Number] == r }) {
		return
	}
	t.forgotten[h.id] = h.generation
	if len(t.forgotten) > maxForgotten {
		oldest := h.id
		for id, generation := range t.forgotten {
			if generation < t.forgotten[oldest] {
				oldest = id
			}
		}
		delete(t.forgotten, oldest)
	}
}

// Unflushed returns the holders that have not acknowledged the recall of an exclusive lease on a directory that
// matches, or a request to flush everything, however long ago it has lapsed. It sends those recalls again, since they
// or their acknowledgements may have been lost. It does not recall leases.
func (t *Table) Unflushed(matches func(dir uint64) bool) (ids []uint64) {
	unanswered := t.unansweredFlushes()
	for _, id := range slices.Sorted(maps.Keys(unanswered)) {
		for _, r := range unanswered[id] {
			if len(r.Inodes) == 0 || slices.ContainsFunc(r.Inodes, func(inode uint64) bool {
				return eggs.InodeID(inode).IsDir() && matches(inode)
			}) {
				ids = append(ids, id)
				t.send(id, r)
			}
		}
	}
	return slices.Compact(ids)
}

// unansweredFlushes returns the recalls that may wait for pending changes, by holder.
func (t *Table) unansweredFlushes() map[uint64][]Recall {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[uint64][]Recall{}
	for id, number := range t.forgotten {
		all[id] = []Recall{{Number: number}}
	}
	for id, h := range t.holders {
		for _, number := range slices.Sorted(maps.Keys(h.pending)) {
			if r := h.pending[number]; r.exclusive {
				all[id] = append(all[id], r.Recall)
			}
		}
	}
	return all
}
