package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/clusterfacts"
	"eggsfs/internal/safety"
	"eggsfs/wire"
)

// work is one round of repair.
type work struct {
	m       *Migrator
	leaving map[eggs.DiskID]clusterfacts.Leaving

	mu   sync.Mutex
	done int   // spans that got new blocks
	err  error // why the last file that failed did
}

// task is a file with blocks to rebuild.
type task struct {
	file eggs.InodeID
	dead uint16 // retired disks that it has blocks on
	all  uint16 // leaving disks that it has blocks on, retired or draining
}

// round looks once for work and does it, files that have lost most blocks first. done is how many spans got new blocks;
// failed is why others did not. only limits it to some disks.
func (m *Migrator) round(ctx context.Context, takes func(eggs.ShardID) bool, only []eggs.DiskID) (
	done int, failed error, err error,
) {
	f, err := m.facts.Get(ctx)
	if err != nil {
		return 0, nil, err
	}
	leaving := clusterfacts.LeavingDisks(f)
	if only != nil {
		maps.DeleteFunc(leaving, func(d eggs.DiskID, _ clusterfacts.Leaving) bool { return !slices.Contains(only, d) })
	}
	m.verify(ctx)
	tasks, err := m.find(ctx, takes, leaving)
	if err != nil {
		return 0, nil, err
	}
	slices.SortFunc(tasks, func(a, b task) int {
		return cmp.Or(cmp.Compare(b.dead, a.dead), cmp.Compare(b.all, a.all), cmp.Compare(a.file, b.file))
	})
	w := &work{m: m, leaving: leaving}
	var group errgroup.Group
	group.SetLimit(m.cfg.Parallel)
	for i, t := range tasks {
		m.queue.Store(int64(len(tasks) - i))
		if ctx.Err() != nil || m.changed(ctx, f) {
			break // another disk may be more urgent
		}
		if !takes(t.file.Shard()) || m.left.Pauses(t.file) {
			continue
		}
		group.Go(func() error {
			w.file(ctx, t.file)
			return nil
		})
	}
	group.Wait()
	m.queue.Store(0)
	if ctx.Err() != nil {
		return w.done, w.err, &eggs.Error{Op: "repair.Migrate", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	return w.done, w.err, nil
}

// changed reports whether there are newer facts.
func (m *Migrator) changed(ctx context.Context, f *wire.Facts) bool {
	now, err := m.facts.Get(ctx)
	return err == nil && now.GetVersion() != f.GetVersion()
}

// find lists the files with blocks to rebuild, by the shards' indexes and by the confirmed reports.
func (m *Migrator) find(
	ctx context.Context, takes func(eggs.ShardID) bool, leaving map[eggs.DiskID]clusterfacts.Leaving,
) ([]task, error) {
	var tasks []task
	var confirmed [eggs.Shards][]uint64
	for _, id := range m.reported(true) {
		if takes(id.Shard()) {
			confirmed[id.Shard()] = append(confirmed[id.Shard()], uint64(id))
		} else {
			m.forget(id) // the shard's leader finds it in the index
		}
	}
	for s := range eggs.Shards {
		shard := eggs.ShardID(s)
		if !takes(shard) {
			continue
		}
		files := make(map[eggs.InodeID]task)
		addDamaged := func(ids []uint64) bool {
			for _, id := range ids {
				files[eggs.InodeID(id)] = task{file: eggs.InodeID(id), dead: 1, all: 1}
			}
			return len(files) < maxQueue
		}
		addDamaged(confirmed[shard])
		if m.cfg.Risks(shard)&safety.HasDamage != 0 {
			if err := m.listUnsafe(ctx, shard, wire.ListUnsafe_DAMAGED, addDamaged); err != nil {
				return nil, err
			}
		}
		for _, d := range slices.Sorted(maps.Keys(leaving)) {
			if err := m.findOn(ctx, onDisk{shard, d}, leaving[d], files); err != nil {
				return nil, err
			}
		}
		for _, t := range files {
			tasks = append(tasks, t)
		}
		if len(tasks) >= maxQueue {
			break // the next round finds the rest
		}
	}
	return tasks, nil
}

// findOn adds the files of a shard that have blocks on a leaving disk.
func (m *Migrator) findOn(
	ctx context.Context, on onDisk, why clusterfacts.Leaving, files map[eggs.InodeID]task,
) error {
	if m.empty.Pauses(on) {
		return nil
	}
	found := false
	err := on.eachPage(ctx, m.c, func(got *wire.DiskFiles) bool {
		found = true
		for _, id := range got.Files {
			t := files[eggs.InodeID(id)]
			t.file, t.all = eggs.InodeID(id), t.all+1
			if why == clusterfacts.Retired {
				t.dead++
			}
			files[t.file] = t
		}
		return len(files) < maxQueue
	})
	switch {
	case err != nil:
	case found:
		m.empty.Forget(on)
	default:
		m.empty.Failed(on)
	}
	return err
}
