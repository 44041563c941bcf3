package controller

import (
	"context"
	"path"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/eggs"
)

// parallelDirs is how many directories are searched for object locks at a time.
const parallelDirs = 32

// checkObjectLocks refuses a volume in which an S3 object lock protects a version. Removing the volume would work, but
// nobody could restore that version afterwards, or release its legal hold.
func (c *Controller) checkObjectLocks(ctx context.Context, root eggs.InodeID) error {
	for level := map[eggs.InodeID]string{root: ""}; len(level) > 0; {
		var mu sync.Mutex
		next := map[eggs.InodeID]string{}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelDirs)
		for dir, above := range level {
			visit := func(name string, id eggs.InodeID, l eggs.ObjectLock) error {
				if l.Protects(eggs.TimeOf(time.Now())) {
					return status.Errorf(codes.FailedPrecondition, "%q has %s", path.Join(above, name), l)
				}
				if id.IsDir() {
					mu.Lock()
					defer mu.Unlock()
					next[id] = path.Join(above, name)
				}
				return nil
			}
			g.Go(func() error { return ignoreNotExist(c.eachVersion(ctx, dir, visit)) })
		}
		if err := g.Wait(); err != nil {
			return err
		}
		level = next
	}
	return nil
}

// eachVersion visits the present and the retained files of a directory, and its present and removed subdirectories.
func (c *Controller) eachVersion(ctx context.Context, dir eggs.InodeID,
	visit func(name string, id eggs.InodeID, l eggs.ObjectLock) error,
) error {
	for e, err := range client.Entries(ctx, c.client, dir) {
		if err == nil {
			err = visit(e.Name, e.Target, e.ObjectLock)
		}
		if ignoreNotExist(err) != nil { // a removed directory has only a past
			return err
		}
	}
	return c.client.Past(ctx, dir, func(versions []client.Version) error {
		for _, v := range versions {
			if v.Target.IsDir() && (v.Attr == nil || !v.Attr.Removed || v.Attr.LastOwner != dir) { // it was moved
				continue
			}
			if err := visit(v.Name, v.Target, v.ObjectLock); err != nil {
				return err
			}
		}
		return nil
	})
}
