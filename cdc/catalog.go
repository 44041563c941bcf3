package cdc

import (
	"cmp"
	"slices"

	"eggsfs/internal/model/retention"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// catalogPage is how many snapshots one answer has: at most some 1.5 MiB.
const catalogPage = 4000

// readCatalog reads all snapshots and schedules.
func readCatalog(r statestore.Reader) *wire.SnapshotCatalog {
	c := &wire.SnapshotCatalog{}
	each(r, prefixSnapshot, func(_, v []byte) {
		s := &wire.NamedSnapshot{}
		decode(v, s)
		c.Snapshots = append(c.Snapshots, s)
	})
	each(r, prefixSchedule, func(_, v []byte) {
		s := &wire.SnapshotSchedule{}
		decode(v, s)
		c.Schedules = append(c.Schedules, s)
	})
	setCounters(c, loadState(r).Snapshots)
	return c
}

func setCounters(c *wire.SnapshotCatalog, s *wire.SnapshotState) {
	c.Version, c.Closed, c.Removals = s.GetVersion(), s.GetEpoch(), s.GetRemovals()
	if s.GetOpened() != 0 {
		c.Closed--
	}
}

// Catalog returns the snapshots and schedules as this replica has applied them. The caller must not change them.
func (m *Machine) Catalog() *wire.SnapshotCatalog { return m.catalog.Load() }

// snapshots returns the catalog with the changes of this entry so far.
func (a *applier) snapshots() *wire.SnapshotCatalog { return cmp.Or(a.catalog, a.m.Catalog()) }

// changeCatalog returns a copy of the catalog that keep publishes, and the counters. The records in it never change.
func (a *applier) changeCatalog() (*wire.SnapshotCatalog, *wire.SnapshotState) {
	if a.catalog == nil {
		old := a.m.Catalog()
		a.catalog = &wire.SnapshotCatalog{
			Snapshots: slices.Clone(old.Snapshots), Schedules: slices.Clone(old.Schedules),
		}
		a.state.Snapshots = cmp.Or(a.state.Snapshots, &wire.SnapshotState{})
		a.state.Snapshots.Version++
	}
	return a.catalog, a.state.Snapshots
}

func (a *applier) publishCatalog() {
	if a.catalog != nil {
		setCounters(a.catalog, a.state.Snapshots)
		a.m.catalog.Store(a.catalog)
		notify(a.m.catalogChanged)
	}
}

// findSnapshot returns a snapshot, or nil.
func findSnapshot(c *wire.SnapshotCatalog, root uint64, name string) *wire.NamedSnapshot {
	wanted := &wire.NamedSnapshot{Root: root, Name: name}
	if i, ok := slices.BinarySearchFunc(c.Snapshots, wanted, retention.Compare); ok {
		return c.Snapshots[i]
	}
	return nil
}

func (a *applier) putSnapshot(s *wire.NamedSnapshot) {
	c, _ := a.changeCatalog()
	store(a.tx, keySnapshot(s.Root, s.Name), s)
	if i, ok := slices.BinarySearchFunc(c.Snapshots, s, retention.Compare); ok {
		c.Snapshots[i] = s
	} else {
		c.Snapshots = slices.Insert(c.Snapshots, i, s)
	}
}

// dropSnapshot removes a snapshot. It uses up a transaction's number, so that a backup cannot combine a catalog that
// lists it with shards that have released it: see wire.Quiet.
func (a *applier) dropSnapshot(s *wire.NamedSnapshot) {
	c, state := a.changeCatalog()
	a.tx.Delete(keySnapshot(s.Root, s.Name))
	i, _ := slices.BinarySearchFunc(c.Snapshots, s, retention.Compare)
	c.Snapshots = slices.Delete(c.Snapshots, i, i+1)
	state.Removals++
	a.state.NextTransaction++
}

// putSchedule stores a schedule, or removes it if it has no periods.
func (a *applier) putSchedule(s *wire.SnapshotSchedule) {
	c, _ := a.changeCatalog()
	i, found := retention.ScheduleIndex(c, s.Root)
	if found {
		c.Schedules = slices.Delete(c.Schedules, i, i+1)
		a.tx.Delete(keySchedule(s.Root))
	}
	if len(s.Periods) > 0 {
		c.Schedules = slices.Insert(c.Schedules, i, s)
		store(a.tx, keySchedule(s.Root), s)
	}
}

// listSnapshots answers a ListNamedSnapshots. only is the volume to which it is confined, or 0.
func listSnapshots(
	r statestore.Reader, all *wire.SnapshotCatalog, q *wire.ListNamedSnapshots, only uint64,
) *wire.SnapshotCatalog {
	out := &wire.SnapshotCatalog{Version: all.Version, Closed: all.Closed, Removals: all.Removals}
	if q.GetUnlessVersion() == all.Version {
		return out
	}
	roots, listed := slices.Compact(slices.Sorted(slices.Values(q.GetRoots()))), all.Snapshots
	if len(roots) > 0 {
		listed = nil
		for _, root := range roots {
			listed = append(listed, retention.OfRoot(all.Snapshots, root)...)
		}
	}
	skip := q.GetSkip()
	for _, s := range listed {
		switch {
		case only != 0 && s.Volume != only, q.GetName() != "" && s.Name != q.Name:
		case skip > 0:
			skip--
		case len(out.Snapshots) == catalogPage:
			out.More = true
		default:
			out.Snapshots = append(out.Snapshots, s)
		}
	}
	if q.GetSkip() > 0 || q.GetName() != "" {
		return out
	}
	for _, s := range all.Schedules {
		_, asked := slices.BinarySearch(roots, s.Root)
		if (asked || len(roots) == 0) && (only == 0 || s.Volume == only) {
			listed := &wire.SnapshotSchedule{
				Root: s.Root, Periods: s.Periods, Volume: s.Volume, Suspended: !known(r, s.Root),
			}
			if only == 0 { // the path names directories outside the volume
				listed.Path = s.Path
			}
			out.Schedules = append(out.Schedules, listed)
		}
	}
	return out
}
