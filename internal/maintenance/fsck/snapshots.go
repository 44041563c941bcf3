package fsck

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// Each group checks its own records of named snapshots (invariant 62). This file compares them.

const removeIncomplete = "they cannot be read completely: copy what is left, and remove them"

var (
	unpinnedEpoch = &rule{
		62, "epochs of snapshots that a shard lacks", func(m mismatch) []any { return []any{m.id, m.dir} },
		"epoch %d is not pinned in %d shards", removeIncomplete,
	}
	unknownEpoch = &rule{
		62, "epochs that the coordinator has not opened", func(m mismatch) []any { return []any{m.id} },
		"a shard is in epoch %d", "creating a snapshot fails until the coordinator has passed that epoch",
	}
)

// epochs is what the groups say about epochs. There are some thousands at most.
type epochs struct {
	opened, reached uint64         // the last one of the coordinator, and of any shard
	listed          []uint64       // those of the coordinator's snapshots
	pins            map[uint64]int // how many shards pin each
	shards          int            // how many must
}

func (e *epochs) takeShard(w *wire.Survey) {
	e.reached = max(e.reached, w.Epoch)
	for _, epoch := range w.PinnedEpochs {
		e.pins[epoch]++
	}
}

func (e *epochs) takeCoordinator(w *wire.Survey) {
	e.opened, e.listed = max(e.opened, w.Epoch), append(e.listed, w.PinnedEpochs...)
}

func (e *epochs) add(o *epochs) {
	e.opened, e.reached, e.listed = max(e.opened, o.opened), max(e.reached, o.reached), append(e.listed, o.listed...)
	for epoch, n := range o.pins {
		e.pins[epoch] += n
	}
}

// check adds the mismatches to bad. A shard may pin more epochs than it must, since it is told of removals later.
func (e *epochs) check(bad *spill.Sorter) {
	if e.reached > e.opened {
		bad.Add(mismatch{what: unknownEpoch, id: e.reached}.record())
	}
	for _, epoch := range e.listed {
		if lacking := e.shards - e.pins[epoch]; lacking > 0 {
			bad.Add(mismatch{what: unpinnedEpoch, id: epoch, dir: uint64(lacking)}.record())
		}
	}
}

// checkSnapshotRoots reports the snapshots whose root is gone. A root may be collected as soon as its snapshot is
// removed, so a snapshot has to be listed both before and after its root is found missing.
func (k *check) checkSnapshotRoots(ctx context.Context) error {
	var rootless []client.NamedSnapshot
	err := k.persist(ctx, cut.Transient, func() error {
		all, err := k.c.NamedSnapshots(ctx)
		if err != nil {
			return err
		}
		var roots []eggs.InodeID
		for _, s := range all {
			roots = append(roots, s.Root)
		}
		slices.Sort(roots)
		roots = slices.Compact(roots)
		attrs, err := k.c.StatMany(ctx, roots)
		if err != nil {
			return err
		}
		var missing []eggs.InodeID
		for i, root := range roots {
			if attrs[i].ID != root {
				missing = append(missing, root)
			}
		}
		if len(missing) > 0 { // a collected directory gets no new snapshot
			rootless, err = k.c.NamedSnapshots(ctx, missing...)
		}
		return err
	})
	for _, s := range rootless {
		k.report.fault(62, "snapshots without their directory", removeIncomplete).
			add(0, "the snapshot %s is of directory %v, which is not there", s.Name, s.Root)
	}
	return err
}
