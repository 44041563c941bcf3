package gc

import (
	"context"
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/wire"
)

// archiveAbandoned makes the checkpoints of silent mounts unfinished versions of their names. Those are retained like
// deleted files.
func (g *Collector) archiveAbandoned(ctx context.Context, shard eggs.ShardID, files []*wire.TransientFile) error {
	files = slices.DeleteFunc(files, func(f *wire.TransientFile) bool { return g.left.Pauses(eggs.InodeID(f.Id)) })
	c, canArchive := g.c.(private.Client)
	if len(files) == 0 || !canArchive {
		return nil
	}
	reply, err := g.change(ctx, shard) // for the group's time
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.Deadline > reply.Time {
			continue
		}
		done, failed := private.MaintenanceOf(c).ArchiveAbandoned(ctx, f, eggs.Time(reply.Time))
		if !done {
			g.left.Wait(eggs.InodeID(f.Id), revisitEvery)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// discardLapsed ends the files that no longer wait for their writers, and reports whether it has ended any.
func (g *Collector) discardLapsed(ctx context.Context, files []uint64, t *tally) (some bool) {
	c, ok := g.c.(interface {
		Discard(context.Context, eggs.InodeID) error
	})
	for i := 0; ok && i < len(files); i++ {
		err := c.Discard(ctx, eggs.InodeID(files[i]))
		if eggs.KindOf(err) != eggs.Expired { // another collector was faster
			t.check(err)
		}
		some = some || err == nil
	}
	return some
}
