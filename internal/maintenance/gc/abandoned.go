package gc

import (
	"context"
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/wire"
)

// archiveAbandoned makes the checkpoints of dead mounts unfinished versions of their names. Those are repaired and
// retained like deleted files.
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
