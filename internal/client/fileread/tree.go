package fileread

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
)

// Limits of prefetching across a tree.
const (
	dirsAhead   = 4    // directories that are listed ahead of a program, each with a request
	maxAscent   = 4    // levels above a directory in which its successor is sought
	treeListing = 2048 // entries of a directory that takes part; a larger one outweighs the round trips to reach it
)

// treeWalk runs ahead of a program that traverses a tree depth first. It lists the next directories, and prefetches
// their first files.
type treeWalk struct {
	from *scan
	user any
	key  sortKey

	// What it may still fetch.
	dirs, files int
	bytes       int64
}

// walkAhead starts a walk from the current file, once for each directory and one at a time. Until the program has gone
// from one directory to another, the walk fetches only one listing. mu is held.
func (s *scan) walkAhead() {
	c := s.c
	if s.walked || !c.walking.CompareAndSwap(false, true) {
		return
	}
	s.walked = true
	w := &treeWalk{from: s, user: s.current.user, key: s.key, dirs: 1}
	if s.inTree {
		w.dirs, w.files, w.bytes = dirsAhead, maxFilesAhead, bytesAhead
	}
	after := s.current.id
	c.rpc.Go(func() {
		defer c.walking.Store(false)
		ctx, cancel := c.limit(flow.WithUser(c.rpc.Context(), w.user))
		defer cancel()
		w.ascend(ctx, s.dir, after)
	})
}

// ascend visits the directories that follow an entry of dir, and then those that follow dir. It ends at an ancestor
// whose listing is not cached, since the program has not come from there.
func (w *treeWalk) ascend(ctx context.Context, dir, after eggs.InodeID) {
	c := w.from.c
	for range maxAscent {
		entries := c.listing(dir, treeListing, w.key)
		at := indexOf(entries, after)
		if at < 0 {
			return
		}
		for _, e := range entries[at+1:] {
			if e.ID.IsDir() && !w.visit(ctx, e.ID) {
				return
			}
		}
		parent, err := c.cfg.List(ctx, dir, 1)
		if err != nil || parent == 0 {
			return
		}
		dir, after = parent, dir
	}
}

// visit prefetches a subtree, and reports whether the walk goes on.
func (w *treeWalk) visit(ctx context.Context, dir eggs.InodeID) bool {
	c := w.from.c
	if w.dirs == 0 {
		return false
	}
	w.dirs--
	if _, err := c.cfg.List(ctx, dir, smallListing); err != nil {
		return false // the program will get the error itself
	}
	entries := c.listing(dir, treeListing, w.key)
	for _, e := range entries {
		switch {
		case e.ID.IsDir():
			if !w.visit(ctx, e.ID) {
				return false
			}
		case e.prefetchable() && !c.scans.Contains(dir): // otherwise the program has arrived there
			w.files--
			w.bytes -= e.cost()
			if w.files < 0 || w.bytes < 0 || !c.prefetch(w.user, e.ID, w.from) {
				return false
			}
		}
	}
	return entries != nil
}
