package gc

import (
	"context"
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// archiver is a client that can keep the checkpoints of others. A *client.Client is one.
type archiver interface {
	ArchiveAbandoned(ctx context.Context, f *wire.TransientFile, now eggs.Time) (done bool, err error)
}

// archiveAbandoned makes the checkpoints of silent mounts unfinished versions of their names. Those are retained like
// deleted files.
func (g *Collector) archiveAbandoned(ctx context.Context, shard eggs.ShardID, files []*wire.TransientFile) error {
	files = slices.DeleteFunc(files, func(f *wire.TransientFile) bool { return g.left.Pauses(eggs.InodeID(f.Id)) })
	c, canArchive := g.c.(archiver)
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
		err = errors.Join(err, g.archive(ctx, c, f, eggs.Time(reply.Time)))
	}
	return err
}

// silentSeconds is after how long without a heartbeat a writer's checkpoints are archived. With less, each short outage
// of a network would leave unfinished versions.
const silentSeconds = 120

// archiveIdle archives checkpoints ahead of their deadline, if their writers are silent or evicted. It evicts nobody.
func (g *Collector) archiveIdle(ctx context.Context, listed *wire.TransientFiles) (err error) {
	c, canArchive := g.c.(archiver)
	silent := map[[2]uint64]bool{} // by directory and writer
	for _, f := range listed.GetIdle() {
		if !canArchive || g.left.Pauses(eggs.InodeID(f.Id)) {
			continue
		}
		writer := [2]uint64{f.Dir, f.Writer}
		if _, asked := silent[writer]; !asked {
			silent[writer] = g.hasSilentWriter(ctx, f)
		}
		if silent[writer] {
			err = errors.Join(err, g.archive(ctx, c, f, eggs.Time(listed.Now)))
		}
	}
	return err
}

// hasSilentWriter reports false if the shard of the file's directory does not answer. The next round asks again.
func (g *Collector) hasSilentWriter(ctx context.Context, f *wire.TransientFile) bool {
	list := &wire.ShardQuery_ListRegistrations{ListRegistrations: &wire.ListRegistrations{Dir: f.Dir, Client: f.Writer}}
	ans, err := g.c.Query(ctx, &wire.ShardQuery{Shard: uint32(eggs.InodeID(f.Dir).Shard()), Query: list})
	found := ans.GetListRegistrations().GetRegistrations()
	return err == nil && (len(found) == 0 || found[0].SilentSeconds >= silentSeconds)
}

func (g *Collector) archive(ctx context.Context, c archiver, f *wire.TransientFile, now eggs.Time) error {
	done, err := c.ArchiveAbandoned(ctx, f, now)
	if !done {
		g.left.Wait(eggs.InodeID(f.Id), revisitEvery)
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
