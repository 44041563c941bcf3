package gc

import (
	"cmp"
	"context"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/treewalk"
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

// tree collects a tree: several directories at a time, each after those below it.
type tree struct {
	*sweep
	destroyed *tally // what became of the files that have lost their last name

	foundMu      sync.Mutex     // guards the rest and Purge.links, while directories are visited concurrently
	nameless     []eggs.InodeID // files that have lost their last name
	removedLinks []removedLink
	linkShards   [eggs.Shards]bool // those of their stubs
	hasLinks     bool              // it has added to Purge.links
}

// collectTree has collect visit directories, then visits those in which more may go by that, and destroys the files.
// It notes those in files, apart from its report: unlike a directory, a file that is left is not found by another call.
func (g *Collector) collectTree(ctx context.Context, files *tally, collect func(*tree) error) (Report, error) {
	var sum tally
	t := &tree{sweep: newSweep(g, &sum, allShards), destroyed: files}
	t.files, t.names.descend = t.addNameless, true
	t.workers = treewalk.NewWorkers(parallelDirs)
	err := collect(t)
	if err == nil {
		err = t.collectUncovered(ctx)
	}
	if err == nil {
		links := t.removedLinks
		t.removedLinks = nil
		err = t.followRemovedLinks(ctx, links)
	}
	if err == nil && t.hasLinks {
		err = t.purgeAnchors(ctx)
	}
	if err == nil && g.only != nil && g.only.dir == 0 {
		err = t.allAnchors(ctx)
	}
	if t.sendAllRemovals(ctx); err == nil {
		err = t.destroyNameless(ctx, t.nameless)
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
		err = s.workers.Run(ctx, func(ctx context.Context, g *treewalk.Group) (err error) {
			for i := 0; i < len(dirs) && err == nil; i++ {
				dir := dirs[i]
				err = s.start(ctx, g, func() error { return s.visit(ctx, dir, true) })
			}
			return err
		})
		if err != nil {
			return err
		}
	}
}

// start runs the collection of a directory in a group, and ignores a refusal. Once the names are full it uses no
// worker: each descent has a table of its own, and uses the workers within.
func (s *sweep) start(ctx context.Context, g *treewalk.Group, collect func() error) error {
	task := func() error {
		if err := collect(); !refused(err) {
			return err
		}
		return nil
	}
	if s.names.isFull() {
		return task()
	}
	return g.Go(bug.Task(ctx, task))
}

// addNameless destroys files a page at a time. It first follows the links that came with them, since some of the files
// are the stubs of these.
func (t *tree) addNameless(ctx context.Context, ids []eggs.InodeID, links []removedLink) error {
	t.foundMu.Lock()
	for _, l := range links {
		t.linkShards[eggs.InodeID(l.ended.Stub).Shard()] = true
	}
	ids, links = append(t.nameless, ids...), append(t.removedLinks, links...)
	if len(ids) < page {
		t.nameless, t.removedLinks = ids, links
		t.foundMu.Unlock()
		return nil
	}
	t.nameless, t.removedLinks = nil, nil
	t.foundMu.Unlock()
	if err := t.followRemovedLinks(ctx, links); err != nil {
		return err
	}
	return t.destroyNameless(ctx, ids)
}

// destroyNameless destroys files that have lost their last name.
func (t *tree) destroyNameless(ctx context.Context, ids []eggs.InodeID) error {
	attrs, err := t.g.c.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	small := make(map[eggs.ShardID][]eggs.InodeID)
	var large dueFiles
	for i, a := range attrs {
		switch {
		case a.ID != ids[i]: // another collector was faster, or it is a stub that DropLink has yet to delete
		case a.Size <= smallFile:
			small[a.ID.Shard()] = append(small[a.ID.Shard()], a.ID)
		default:
			large.add(ids[i : i+1])
		}
	}
	t.g.eachShard(ctx, func(shard eggs.ShardID) bool { return small[shard] != nil }, func(shard eggs.ShardID) {
		large.add(t.g.removeSmall(ctx, shard, small[shard], t.destroyed))
	})
	return t.g.destroyAll(ctx, large.take(1), t.destroyed)
}

// collect collects the directories that have a name in dir now, then dir itself.
func (t *tree) collect(ctx context.Context, dir eggs.InodeID, depth int) error {
	if depth > maxDepth {
		return eggs.E("gc.CollectDir", eggs.Loop, "the tree is too deep")
	}
	if _, err := t.g.c.Policies(ctx, dir); err != nil { // once, and not by each of the subdirectories that inherit it
		return err
	}
	var unlisted error // it must not cancel the others: the directory may merely be removed
	err := t.workers.Run(ctx, func(ctx context.Context, g *treewalk.Group) error {
		for e, err := range client.Entries(ctx, t.g.c, dir) {
			if err != nil {
				unlisted = err
				break
			}
			if !e.Target.IsDir() && e.Anchor == 0 {
				continue
			}
			if err := t.start(ctx, g, func() error { return t.entry(ctx, e, depth+1) }); err != nil {
				return err
			}
		}
		return nil
	})
	if err = cmp.Or(err, unlisted); err != nil {
		return err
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
