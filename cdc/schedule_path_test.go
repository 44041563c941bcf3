package cdc

import (
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// TestSchedulePath: a schedule keeps its path across runs, unless older replicas would drop it or it is too long.
func TestSchedulePath(t *testing.T) {
	for _, tc := range []struct {
		version    uint32
		path, want string
	}{
		{wire.SchedulePathVersion - 1, "/data", ""},
		{wire.SchedulePathVersion, "/" + strings.Repeat("x", maxSchedulePathBytes), ""},
		{wire.SchedulePathVersion, "/data", "/data"},
	} {
		c := newCatalogMachine(t)
		r := c.numbered(scheduleSnapshots(uint64(eggs.Root), every("daily", 1)))
		r.GetScheduleSnapshots().Path = tc.path
		entry := &wire.CdcEntry{Version: tc.version, Clock: c.clock, Begin: []*wire.CdcRequest{r}}
		c.m.Apply(c.state, statestore.Entry{Data: encode(entry)})
		c.state.commit()
		c.runSchedules()
		if got := listSnapshots(c.state, c.m.Catalog(), nil, 0).Schedules[0].Path; got != tc.want {
			t.Errorf("protocol %d: the path is %q, want %q", tc.version, got, tc.want)
		}
	}
}

// TestSchedulePathOfConfinedKey: a tenant does not learn where its volume is.
func TestSchedulePathOfConfinedKey(t *testing.T) {
	const volume = 7
	all := &wire.SnapshotCatalog{
		Version: 1, Schedules: []*wire.SnapshotSchedule{{Root: volume, Volume: volume, Path: "/tenants/ann"}},
	}
	if got := listSnapshots(newCatalogMachine(t).state, all, nil, volume).Schedules[0].Path; got != "" {
		t.Errorf("the path is %q", got)
	}
}
