package main

import (
	"errors"
	"os"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/display"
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

// TestClientsReport: a list that may be incomplete says which nodes are missing, and is not a success.
func TestClientsReport(t *testing.T) {
	r := clientsReportOf(
		[]client.ConnectedClient{{Host: clitest.Hostile, Program: clitest.Hostile, Version: clitest.Hostile, MountPoint: clitest.Hostile}, {Count: 2}},
		map[eggs.NodeID]error{1: eggs.Unsupported, 2: errors.New("connection refused")}, display.Hosts{2: "db2"})
	var err error
	out := clitest.Capture(t, func() { err = r.print(&cli.Options{}) }, &os.Stdout)
	clitest.CheckEscaped(t, "clients", out)
	const want = "node 0000000000000001 did not list its clients: it is older than protocol 7\n" +
		"node 0000000000000002 (db2) did not list its clients: connection refused"
	if err == nil || cli.ExitCode(err) != cli.ExitPartly || cli.UserMessage(err) != want || !strings.Contains(out, "2 clients") {
		t.Errorf("got %v after\n%s", err, out)
	}
}
