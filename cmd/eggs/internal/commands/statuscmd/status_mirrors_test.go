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

// TestStatusMirrors: status shows the mirrors and the abandoned snapshots, and nothing without them. Neither a path nor
// an error of the other site can forge a line.
func TestStatusMirrors(t *testing.T) {
	const hour = int64(time.Hour)
	st := &client.ClusterStatus{Nodes: []*wire.NodeStatus{{}, {}}}
	paths := map[uint64]string{1: "/dr/ann", 2: "/dr/bob", 3: clitest.Hostile}
	var out strings.Builder
	require.NoError(t, printStatus(&out, st, paths))
	if strings.Contains(out.String(), "mirror") || statusMirrorsOf(st, paths) != nil {
		t.Errorf("without mirrors, status printed\n%s", &out)
	}
	st.Nodes[1].Mirrors = &wire.MirrorSummary{
		Time: 200 * hour, Count: 30, Lagging: 1, Abandoned: 7,
		Mirrors: []*wire.MirrorStatus{
			{Volume: 1, LagNs: 3 * hour, MaxLagNs: hour, InRound: true, Failed: 2, Error: "no base"},
			{Volume: 2, LagNs: 2 * hour},
			{Volume: 3, Error: clitest.Hostile},
		},
		OldestAbandoned: []*wire.NamedSnapshot{{Root: 2, Name: "mirror-a-b", Time: 8 * hour}, {Root: 3, Name: clitest.Hostile}},
	}
	out.Reset()
	require.NoError(t, printStatus(&out, st, paths))
	clitest.CheckEscaped(t, "status", out.String())
	text, err := json.Marshal(statusJSON(st, paths))
	require.NoError(t, err)
	got := strings.Join(strings.Fields(out.String()), " ") + string(text)
	for _, want := range []string{
		"30 mirrors, 1 lagging; these are 3 of them, and 'eggs mirror list' shows all; 7 snapshots left by mirrors",
		"REPLICA LAG MAX LAG STATE /dr/ann 3 h 0 min 1 h 0 min lagging, copying, 2 failed files, failing: no base " +
			"/dr/bob 2 h 0 min none following",
		"ABANDONED SNAPSHOTS DIRECTORY CREATED mirror-a-b /dr/bob 8 days ago",
		`"mirrors":{"count":30,"lagging":1,"replicas":[{"id":"` + eggs.InodeID(1).String() + `","path":"/dr/ann",` +
			`"lag_seconds":10800,"max_lag_seconds":3600,"lagging":true,"in_round":true,"failed_files":2,"error":"no base"}`,
		`"abandoned_snapshots":7,"oldest_abandoned":[{"name":"mirror-a-b","id":"` + eggs.InodeID(2).String() +
			`","path":"/dr/bob","time":"1970-01-01T08:00:00Z"}`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("status printed\n%s\nwant %s in it", got, want)
		}
	}
}
