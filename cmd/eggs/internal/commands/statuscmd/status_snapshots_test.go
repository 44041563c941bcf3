package statuscmd

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestStatusSnapshots: status shows the newest snapshots and the failing schedules, whose names and paths cannot forge
// a line, and nothing without them.
func TestStatusSnapshots(t *testing.T) {
	const hour = int64(time.Hour)
	st := &client.ClusterStatus{Nodes: []*wire.NodeStatus{{}, {}}}
	paths := map[uint64]string{1: "/data", 3: clitest.Hostile}
	var out strings.Builder
	require.NoError(t, printStatus(&out, st, paths))
	if strings.Contains(out.String(), "named snapshot") || statusSnapshotsOf(st, paths) != nil {
		t.Errorf("without snapshots, status printed\n%s", &out)
	}
	st.Nodes[1].Snapshots = &wire.SnapshotSummary{
		Time: 5 * hour, Count: 9, Oldest: hour, Schedules: 4, Overdue: 1, Suspended: 1, Paused: "a drill",
		Newest: []*wire.NamedSnapshot{{Root: 1, Name: "run7", Time: 2 * hour}, {Root: 3, Name: clitest.Hostile, Time: hour}},
		Failing: []*wire.SnapshotSchedule{
			{Root: 1, Periods: []*wire.ScheduledPeriod{{Name: "hourly", Keep: 24, Last: hour}, {Name: "daily", Keep: 7}}},
			{Root: 2, Suspended: true, Periods: []*wire.ScheduledPeriod{{Name: "weekly", Keep: 8}}},
		},
	}
	out.Reset()
	require.NoError(t, printStatus(&out, st, paths))
	clitest.CheckEscaped(t, "status", out.String())
	data, removed := eggs.InodeID(1).String(), eggs.InodeID(2).String()
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), "9 named snapshots, the oldest created "+
		"4 h 0 min ago; 4 schedules, 1 overdue, 1 suspended; schedules and expiry are paused: a drill "+
		"DIRECTORY SCHEDULE STATE LAST SNAPSHOT /data hourly=24 daily=7 overdue 4 h 0 min ago /@"+
		removed+" weekly=8 suspended never NEWEST SNAPSHOTS DIRECTORY CREATED run7 /data 3 h 0 min ago") {
		t.Errorf("status printed\n%s", &out)
	}
	text, err := json.Marshal(statusJSON(st, paths))
	require.NoError(t, err)
	for _, want := range []string{
		`"snapshots":{"count":9,"held":0,"oldest":"1970-01-01T01:00:00Z","newest":[{"name":"run7","id":"` + data +
			`","path":"/data","time":"1970-01-01T02:00:00Z"}`,
		`"schedules":4,"schedules_overdue":1,"schedules_suspended":1,"failing_schedules":[{"id":"` + data +
			`","path":"/data","suspended":false,"last_snapshot":"1970-01-01T01:00:00Z"},{"id":"` + removed +
			`","path":"","suspended":true}],"paused":"a drill"}`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the JSON is %s\nwant %s in it", text, want)
		}
	}
}
