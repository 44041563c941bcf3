package gc

import (
	"context"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxDepth bounds a tree: a path cannot name more.
const maxDepth = 4096

// CollectDir collects a directory and everything below it, whichever nodes lead their shards: old versions that no
// policy keeps, the files that had no other name, and removed directories.
func (g *Collector) CollectDir(ctx context.Context, dir eggs.InodeID) (Report, error) {
	var files tally
	r, err := g.collectTree(ctx, &files, func(t *tree) error { return t.collect(ctx, dir, 0) })
	r.Add(files.report())
	if err != nil {
		return r, &eggs.Error{Op: "gc.CollectDir", Inode: dir, Err: err}
	}
	return r, r.err("gc.CollectDir")
}

// tree collects a tree, each directory after those below it.
type tree struct {
	*sweep
	nameless  []eggs.InodeID // files that have lost their last name
	destroyed *tally         // what became of them

	removedLinks map[eggs.ShardID][]*wire.EndedLink // by the shard of their directories
	linkShards   [eggs.Shards]bool                  // those of their stubs
	hasLinks     bool                               // it has added to Purge.links
}

// collectTree has collect visit directories, then visits those in which more may go by that, and destroys the files.
// It notes those in files, apart from its report: unlike a directory, a file that is left is not found by another call.
func (g *Collector) collectTree(ctx context.Context, files *tally, collect func(*tree) error) (Report, error) {
	var sum tally
	t := &tree{sweep: newSweep(g, &sum, allShards), destroyed: files}
	t.files, t.names.descend = t.addNameless, true
	t.removedLink, t.removedLinks = t.noteRemovedLink, map[eggs.ShardID][]*wire.EndedLink{}
	err := collect(t)
	if err == nil {
		err = t.collectUncovered(ctx)
	}
	if err == nil {
		err = t.followRemovedLinks(ctx)
	}
	if err == nil && t.hasLinks {
		err = t.purgeAnchors(ctx)
	}
	if err == nil && g.only != nil && g.only.dir == 0 {
		err = t.allAnchors(ctx)
	}
	if t.sendAllRemovals(ctx); err == nil {
		err = t.destroyNameless(ctx)
	}
	if err == nil {
		err = t.destroyUnshared(ctx)
	}
	t.sendAllPostponed(ctx)
	return sum.report(), err
}

func (s *sweep) collectUncovered(ctx context.Context) error {
	for {
		dirs, err := s.uncovered(ctx)
		if err != nil || len(dirs) == 0 {
			return err
		}
		for _, d := range dirs {
			if err := s.visit(ctx, d, true); err != nil && !refused(err) {
				return err
			}
		}
	}
}

// addNameless keeps files for destroyNameless, a page at a time.
func (t *tree) addNameless(ctx context.Context, ids []eggs.InodeID) error {
	t.nameless = append(t.nameless, ids...)
	if len(t.nameless) < page {
		return nil
	}
	if err := t.followRemovedLinks(ctx); err != nil {
		return err
	}
	return t.destroyNameless(ctx)
}

// destroyNameless destroys the files that have lost their last name.
func (t *tree) destroyNameless(ctx context.Context) error {
	ids := t.nameless
	t.nameless = nil
	attrs, err := t.g.c.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	small := make(map[eggs.ShardID][]eggs.InodeID)
	var large []eggs.InodeID
	for i, a := range attrs {
		switch {
		case a.ID != ids[i]: // another collector was faster, or it is a stub that DropLink has yet to delete
		case a.Size <= smallFile:
			small[a.ID.Shard()] = append(small[a.ID.Shard()], a.ID)
		default:
			large = append(large, a.ID)
		}
	}
	for _, shard := range slices.Sorted(maps.Keys(small)) {
		large = append(large, t.g.removeSmall(ctx, shard, small[shard], t.destroyed)...)
	}
	return t.g.destroyAll(ctx, large, t.destroyed)
}

// collect collects the directories that have a name in dir now, then dir itself.
func (t *tree) collect(ctx context.Context, dir eggs.InodeID, depth int) error {
	if depth > maxDepth {
		return eggs.E("gc.CollectDir", eggs.Loop, "the tree is too deep")
	}
	for e, err := range client.Entries(ctx, t.g.c, dir) {
		if err != nil {
			return err
		}
		if err := t.entry(ctx, e, depth+1); err != nil && !refused(err) {
			return err
		}
	}
	return t.visit(ctx, dir, true)
}

// entry collects the directory or the anchor to which a current name leads, if any.
func (t *tree) entry(ctx context.Context, e client.Entry, depth int) error {
	switch {
	case e.Target.IsDir():
		return t.collect(ctx, e.Target, depth)
	case e.Anchor != 0:
		return t.followLink(ctx, e.Anchor, e.Target)
	}
	return nil
}
