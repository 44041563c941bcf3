package mirror

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/fileattr"
)

// Limits of the snapshots before-removal-TIME.
const (
	// keepRemoved is long enough for a mistake to be noticed after a holiday.
	keepRemoved = 30 * 24 * time.Hour
	// maxRemovalSnapshots keeps a tree that is often emptied from using up the volume's snapshots. A further one
	// replaces the newest, since the older ones have the tree from before a series of removals.
	maxRemovalSnapshots = 16
)

// saveBeforeRemoval keeps the base for a while if the changes remove more than half of its entries. A source that was
// emptied by mistake would otherwise leave nothing on a replica that has no schedule.
func (r *round) saveBeforeRemoval(ctx context.Context, changes *treesync.Changes) error {
	if r.base.replica.Root == 0 {
		return nil
	}
	var removed int
	for c, err := range changes.All() {
		if err != nil {
			return err
		}
		if c.Kind == treesync.Removed && c.NewPath == "" && !fileattr.BelongsToGateway(c.Path) {
			removed++
		}
	}
	left, err := countDown(ctx, r.cfg.Replica.InSnapshot(r.base.replica), r.cfg.Volume, 2*removed)
	if err != nil || left == 0 {
		return err
	}
	if _, saved := findSaved(r.replicas, r.record(), beforeRemoval); !saved && r.record().Round != "" {
		if err := r.replica.restore(ctx, r.base.replica, nil); err != nil { // a superseded round has changed the tree
			return err
		}
	}
	earlier := slices.DeleteFunc(slices.Clone(r.replicas), func(s client.NamedSnapshot) bool {
		return !strings.HasPrefix(s.Name, beforeRemoval) || s.Key != "" || s.Held || s.Epoch > r.base.replica.Epoch
	})
	if len(earlier) >= maxRemovalSnapshots {
		if err := remove(r.replica.w.Context(ctx), r.cfg.Replica, earlier[len(earlier)-1]); err != nil {
			return err
		}
	}
	saved, err := r.replica.save(ctx, beforeRemoval, keepRemoved)
	if err == nil {
		r.reportSaved(saved, fmt.Sprintf("the source has removed %d of %d entries. A snapshot of the replica keeps "+
			"them until it expires: if that was a mistake, run `eggs snapshot hold VOLUME NAME`, "+
			"and copy them back", removed,
			2*removed-left))
	}
	return err
}

// holdLastCopies holds the replica's base if the round has removed files, and has for the first time failed to write
// one at a new path. The source may have renamed that file, so that the base has its last readable version.
func (r *round) holdLastCopies(ctx context.Context, changes *treesync.Changes, failed []string) error {
	if len(failed) == 0 || r.base.replica.Root == 0 {
		return nil
	}
	var removes, lacks bool
	for c, err := range changes.All() {
		if err != nil {
			return err
		}
		_, isFailed := slices.BinarySearch(failed, c.Path)
		removes = removes || c.Kind == treesync.Removed && !c.IsDir()
		lacks = lacks || isFailed && c.Old.ID == 0 && !slices.Contains(r.record().Failed, c.Path)
	}
	if !removes || !lacks {
		return nil
	}
	err := r.cfg.Replica.HoldSnapshot(r.replica.w.Context(ctx), r.base.replica, true)
	if err == nil {
		r.reportSaved(r.base.replica, "the source cannot read a file that it may have renamed. The replica's previous "+
			"snapshot is held, since it may have the last readable copy")
	}
	return err
}

// countDown subtracts the number of entries below a directory from n. It stops reading at 0.
func countDown(ctx context.Context, view client.API, dir eggs.InodeID, n int) (int, error) {
	if n == 0 {
		return 0, nil
	}
	var seen atomic.Int64
	err := treewalk.Parallel{
		PageSize: min(n, pageEntries),
		Visit: func(_ treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
			page = slices.DeleteFunc(page, func(e client.Entry) bool { return fileattr.BelongsToGateway(e.Name) })
			if seen.Add(int64(len(page))) >= int64(n) {
				return nil, fs.SkipAll
			}
			return page, nil
		},
	}.Below(ctx, view, dir)
	if err != nil && !errors.Is(err, fs.SkipAll) {
		return 0, err
	}
	return max(n-int(seen.Load()), 0), nil
}
