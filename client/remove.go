package client

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/wire"
)

// removeParallel is how many requests remove names of a tree at a time. They share the commits of their shards.
const removeParallel = 64

// RemoveAll removes the contents of a directory recursively. It stops at the first error. Entries that other clients
// remove concurrently are ignored.
func (c *Client) RemoveAll(ctx context.Context, dir eggs.InodeID) error {
	r := remover{c: c, slots: make(chan struct{}, removeParallel)}
	return r.removeContents(ctx, dir, 0)
}

// remover removes a tree in parallel. It removes a directory's children before the directory, and otherwise in any
// order.
type remover struct {
	c     *Client
	slots chan struct{} // holds a token for each goroutine
}

// run runs f in a goroutine, or in the caller if all slots are taken, so that no shape of tree can deadlock the
// remover.
func (r *remover) run(g *errgroup.Group, f func() error) {
	select {
	case r.slots <- struct{}{}:
		g.Go(func() error {
			defer func() { <-r.slots }()
			return f()
		})
	default:
		if err := f(); err != nil {
			g.Go(func() error { return err })
		}
	}
}

// removeContents removes the entries of dir as long as its parent is parent; 0 means any. A directory that another
// client has moved away no longer belongs to the tree.
func (r *remover) removeContents(ctx context.Context, dir, parent eggs.InodeID) error {
	for after, end := uint64(0), false; !end; {
		entries, owner, last, err := r.c.ReadDir(ctx, dir, after, 1000, false)
		if err != nil {
			return err
		}
		if parent != 0 && owner != parent {
			return eggs.NotExist
		}
		end = last
		g, ctx := errgroup.WithContext(ctx)
		var files []Entry
		for _, e := range entries {
			// Write-behind joins unlinks itself, and a hard link needs a second request.
			if after = e.Cursor; e.Target.IsDir() || e.Anchor != 0 || r.c.o.WriteBehind {
				r.run(g, func() error { return r.remove(ctx, dir, e) })
			} else {
				files = append(files, e)
			}
		}
		for part := range slices.Chunk(files, maxJoined) {
			r.run(g, func() error { return r.unlinkJoined(ctx, dir, part) })
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// unlinkJoined removes files in one request, which is atomic. If the shard refuses it, each is removed by itself.
func (r *remover) unlinkJoined(ctx context.Context, dir eggs.InodeID, files []Entry) error {
	verbs := make([]*wire.Verb, len(files))
	for i, e := range files {
		verbs[i] = unlinkVerb(dir, e.Name, e.Target)
	}
	if reply, err := r.c.Shard(ctx, dir.Shard(), verbs...); err == nil || reply.GetError() == nil {
		return failIn("Unlink", dir, files[0].Name, err)
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, e := range files {
		r.run(g, func() error { return r.remove(ctx, dir, e) })
	}
	return g.Wait()
}

// remove removes an entry, and first what is below it.
func (r *remover) remove(ctx context.Context, dir eggs.InodeID, e Entry) error {
	if !e.Target.IsDir() {
		return errkind.IgnoreNotExist(r.c.Unlink(ctx, dir, e.Name, e.Target))
	}
	err := r.removeContents(ctx, e.Target, dir)
	if err == nil {
		err = r.c.rmdirExpecting(ctx, dir, e.Name, e.Target)
	}
	return errkind.IgnoreNotExist(err)
}
