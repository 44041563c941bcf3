package statuscmd

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestStatusNamesHosts: a node that is down keeps its host name, and nothing that nodes report can forge a line.
func TestStatusNamesHosts(t *testing.T) {
	const up, down = 0x11111111 << 32, 0x22222222 << 32
	st := &client.ClusterStatus{
		Routes: &wire.Routes{Nodes: []*wire.RouteNode{{Id: up, Address: "a:1"}, {Id: down, Address: "a:2"}}},
		Nodes: []*wire.NodeStatus{{
			Id: up, Host: clitest.Hostile, Events: []*wire.Event{{Time: 1, Text: clitest.Hostile}},
			Facts: &wire.Facts{
				Version: 1, Nodes: []*wire.NodeFact{{Id: down, Host: "db2"}}, Disks: []*wire.DiskFact{{Id: 7, Node: down}},
			},
		}},
		Problems: []*wire.Problem{{What: "node 22222222 does not answer"}, {What: clitest.Hostile, Doing: clitest.Hostile}},
	}
	var out strings.Builder
	require.NoError(t, printStatus(&out, st, nil))
	clitest.CheckEscaped(t, "status", out.String())
	if !strings.Contains(out.String(), "node 22222222 (db2) does not") || !strings.Contains(out.String(), " db2\n") {
		t.Errorf("status printed\n%s", &out)
	}
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), "down 0 - - - -") {
		t.Errorf("status shows the disks of a node that is down as empty:\n%s", &out)
	}
}

// TestStatusOfFullCluster: the first line said only "unavailable", although files could be read and deleted.
func TestStatusOfFullCluster(t *testing.T) {
	full, down := &wire.Problem{Code: "writes-fail", Unavailable: true}, &wire.Problem{Code: "node-down"}
	for want, problems := range map[string][]*wire.Problem{
		" is unavailable for writing, but reading and deleting work\n": {full, down},
		" is unavailable\n": {full, {Code: "files-unavailable", Unavailable: true}},
	} {
		st := &client.ClusterStatus{Health: client.Unavailable, Routes: &wire.Routes{}, Problems: problems}
		var out strings.Builder
		require.NoError(t, printStatus(&out, st, nil))
		if value := statusJSON(st, nil).Health; !strings.Contains(out.String(), want) || value != "unavailable" {
			t.Errorf("the JSON has %q, and status printed\n%s", value, &out)
		}
	}
}

func TestNotifyCountsWarnings(t *testing.T) {
	f := notifyFlags{ignore: "no-backups,"}
	var got []string
	for _, p := range f.problems(&client.ClusterStatus{
		Problems: []*wire.Problem{{Code: "node-down"}}, Warnings: []*wire.Problem{{Code: "low-space"}, {Code: "no-backups"}},
	}) {
		got = append(got, p.Code)
	}
	if want := []string{"node-down", "low-space"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
