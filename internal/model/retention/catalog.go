package retention

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"eggsfs/wire"
)

// CoordinatorQuery sends a query to the coordinator. A refusal is returned as the error.
type CoordinatorQuery func(context.Context, *wire.CdcQuery) (*wire.CdcAnswer, error)

// Compare is the order of snapshots in a catalog.
func Compare(a, b *wire.NamedSnapshot) int {
	return cmp.Or(cmp.Compare(a.Root, b.Root), strings.Compare(a.Name, b.Name))
}

// OfRoot returns those of the sorted snapshots that have this root.
func OfRoot(all []*wire.NamedSnapshot, root uint64) []*wire.NamedSnapshot {
	from, _ := slices.BinarySearchFunc(all, &wire.NamedSnapshot{Root: root}, Compare)
	to := from
	for to < len(all) && all[to].Root == root {
		to++
	}
	return all[from:to:to]
}

// ScheduleIndex returns the position that a directory's schedule has or would have.
func ScheduleIndex(c *wire.SnapshotCatalog, root uint64) (i int, found bool) {
	return slices.BinarySearchFunc(c.Schedules, root, func(s *wire.SnapshotSchedule, root uint64) int {
		return cmp.Compare(s.Root, root)
	})
}

// Fetch reads all pages of one version of a listing.
func Fetch(ctx context.Context, query CoordinatorQuery, list *wire.ListNamedSnapshots) (*wire.SnapshotCatalog, error) {
	var all *wire.SnapshotCatalog
	for {
		ans, err := query(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_ListNamedSnapshots{
			ListNamedSnapshots: &wire.ListNamedSnapshots{
				Roots: list.Roots, Name: list.Name, UnlessVersion: list.UnlessVersion,
				Skip: uint32(len(all.GetSnapshots())),
			},
		}})
		if err != nil {
			return nil, err
		}
		page := ans.GetCatalog()
		switch {
		case all == nil:
			all = &wire.SnapshotCatalog{
				Schedules: page.GetSchedules(), Version: page.GetVersion(), Closed: page.GetClosed(),
				Removals: page.GetRemovals(),
			}
		case page.GetVersion() != all.Version:
			all = nil
			continue
		}
		if all.Snapshots = append(all.Snapshots, page.GetSnapshots()...); !page.GetMore() {
			return all, nil
		}
	}
}

// Refresh returns the whole catalog. That is old, which may be nil, unless it has changed.
func Refresh(ctx context.Context, query CoordinatorQuery, old *wire.SnapshotCatalog) (*wire.SnapshotCatalog, error) {
	c, err := Fetch(ctx, query, &wire.ListNamedSnapshots{UnlessVersion: old.GetVersion()})
	if err == nil && old != nil && c.Version == old.Version {
		return old, nil
	}
	return c, err
}

// Pinned returns the epochs of some snapshots, each once, in increasing order.
func Pinned(all []*wire.NamedSnapshot) []uint64 {
	epochs := make([]uint64, len(all))
	for i, s := range all {
		epochs[i] = s.Epoch
	}
	slices.Sort(epochs)
	return slices.Compact(epochs)
}
