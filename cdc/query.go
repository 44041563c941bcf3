package cdc

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

func (c *CDC) answer(ctx context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
	view, err := c.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	switch query := q.GetQuery().(type) {
	case *wire.CdcQuery_GetFacts:
		return &wire.CdcAnswer{Facts: c.machine.Facts()}, nil
	case *wire.CdcQuery_GetParent:
		parent, _ := parentOf(view, query.GetParent.GetDir())
		return &wire.CdcAnswer{Parent: parent}, nil
	case *wire.CdcQuery_CdcStat:
		return &wire.CdcAnswer{Stat: c.stat(view)}, nil
	case *wire.CdcQuery_Check:
		return &wire.CdcAnswer{Check: &wire.Faults{Faults: Check(view)}}, nil
	case *wire.CdcQuery_ListVolumes:
		return &wire.CdcAnswer{Volumes: listVolumes(view)}, nil
	case *wire.CdcQuery_ListNamedSnapshots:
		only := q.Confinement.GetVolume()
		return &wire.CdcAnswer{Catalog: listSnapshots(view, c.machine.Catalog(), query.ListNamedSnapshots, only)}, nil
	case *wire.CdcQuery_ListMirrors:
		limit := min(cmp.Or(query.ListMirrors.GetLimit(), mirrorsPage), mirrorsPage)
		return &wire.CdcAnswer{Mirrors: listMirrors(view, query.ListMirrors.GetAfter(), int(limit))}, nil
	case *wire.CdcQuery_ListBackups:
		return &wire.CdcAnswer{Backups: listBackups(view, query.ListBackups.GetShard())}, nil
	case *wire.CdcQuery_ListKeys:
		return &wire.CdcAnswer{Keys: c.listKeys(query.ListKeys.GetIds())}, nil
	}
	return &wire.CdcAnswer{
		Error: refusal("cdc.Query", eggs.Invalid, 0, "", "no query, or one of a later version"),
	}, nil
}

// listKeys returns those of some keys that are listed, or all keys without ids.
func (c *CDC) listKeys(ids []uint64) (keys []*wire.KeyFact) {
	if len(ids) == 0 {
		return c.machine.Keys()
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if k := c.machine.Key(id); k != nil {
			keys = append(keys, k)
		}
	}
	return keys
}

// LocalVolumes is ListVolumes as far as this replica has applied the log. It sends no message.
func (c *CDC) LocalVolumes() []uint64 {
	view := c.group.Local()
	defer view.Close()
	return listVolumes(view)
}

// LocalSnapshots returns all snapshots and schedules as far as this replica has applied the log. It sends no message.
// The caller must not change them.
func (c *CDC) LocalSnapshots() ([]*wire.NamedSnapshot, []*wire.SnapshotSchedule) {
	all := c.machine.Catalog()
	if len(all.Schedules) == 0 {
		return all.Snapshots, nil
	}
	view := c.group.Local()
	defer view.Close()
	schedules := &wire.SnapshotCatalog{Schedules: all.Schedules, Version: all.Version}
	return all.Snapshots, listSnapshots(view, schedules, nil, 0).Schedules
}

// stat counts.
func (c *CDC) stat(view statestore.Reader) *wire.CdcStatAnswer {
	state := loadState(view)
	s := &wire.CdcStatAnswer{
		Directories: state.Directories + 1, // and the root
		Sessions:    sessions.Count(view),
		Window:      maxWindow,
	}
	if t, ok := c.machine.oldest(); ok {
		s.OldestAgeNs = max(0, int64(c.clock())-t.rec.Begun)
		s.SinceOldest = state.NextTransaction - min(t.id, state.NextTransaction)
	}
	c.mu.Lock()
	e := c.engine
	c.mu.Unlock()
	if e != nil {
		e.mu.Lock()
		s.Running, s.Queued, s.Finished = uint64(e.running), uint64(e.queued), e.ended
		e.mu.Unlock()
	}
	return s
}
