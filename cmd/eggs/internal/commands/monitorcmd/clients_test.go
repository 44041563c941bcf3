package monitorcmd

import (
	"errors"
	"math"
	"os"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/display"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestClientsReport: a list that may be incomplete says which nodes are missing, and is not a success.
func TestClientsReport(t *testing.T) {
	r := clientsReportOf(
		[]peers.ConnectedClient{{Host: clitest.Hostile, Program: clitest.Hostile, Version: clitest.Hostile, MountPoint: clitest.Hostile}},
		map[eggs.NodeID]error{1: errors.New("timeout"), 2: errors.New("connection refused")}, display.Hosts{2: "db2"})
	var err error
	out := clitest.Capture(t, func() { err = r.print(&cli.Options{}) }, &os.Stdout)
	clitest.CheckEscaped(t, "clients", out)
	const want = "node 0000000000000001 did not list its clients: timeout\n" +
		"node 0000000000000002 (db2) did not list its clients: connection refused"
	if err == nil || cli.ExitCode(err) != cli.ExitPartly || cli.UserMessage(err) != want {
		t.Errorf("got %v after\n%s", err, out)
	}
}

// TestLocksTable: nothing that a client reports can forge a line.
func TestLocksTable(t *testing.T) {
	x := &wire.Registration{
		Id: &wire.RegistrationId{Client: 0xab}, Reserved: []string{clitest.Hostile},
		Process: &wire.Process{Host: clitest.Hostile, Program: clitest.Hostile, MountPoint: []byte(clitest.Hostile)},
		Locks: []*wire.NameLocks{{
			Name: "db", Kind: wire.NameLocks_POSIX, Ranges: []*wire.LockRange{{End: 9}, {Start: 20, End: math.MaxInt64}},
		}},
	}
	var out strings.Builder
	require.NoError(t, locksReport{rowsOf(x, "")}.printTable(&out))
	clitest.CheckEscaped(t, "locks", out.String())
	if !strings.Contains(out.String(), " 0-9 ") || !strings.Contains(out.String(), " 20-EOF ") {
		t.Errorf("locks printed\n%s", &out)
	}
	other := &wire.Registration{Id: &wire.RegistrationId{Client: 0xac}}
	if _, err := inspect.RegisteredClient([]*wire.Registration{x, x, other}, "00"); cli.ExitCode(err) != cli.ExitUsage {
		t.Errorf("an ambiguous id: %v", err)
	}
}
