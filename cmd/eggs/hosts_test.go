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
)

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
