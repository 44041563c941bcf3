package admincmd

import (
	"os"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRefusalMessages: a refusal names the command and its subject, gives advice, and keeps the exit code of its cause.
func TestRefusalMessages(t *testing.T) {
	for _, x := range []struct {
		refusal membership.Refusal
		want    string
		code    int
	}{
		{
			membership.Refusal{Reason: membership.HoldsBlocks, Subject: "d1", Detail: "why", Cause: eggs.Conflict},
			`node remove: "d1": state conflict: why: drain first, or say --lost if it is permanently lost`, cli.ExitFailure,
		},
		{
			membership.Refusal{Reason: membership.NoCoordinator, Detail: "why", Cause: eggs.Unavailable},
			`node remove: "n1": unavailable: why`, cli.ExitUnreachable,
		},
		{
			membership.Refusal{Reason: membership.FilesNotCounted, Detail: "why", Cause: eggs.Timeout},
			"why: " + eggs.Timeout.String() + "; try again later, or give --accept-data-loss; nothing was changed",
			cli.ExitUnreachable,
		},
	} {
		err := explainRefusal("eggs node remove", "n1", &x.refusal)
		if got := cli.UserMessage(err); got != x.want || cli.ExitCode(err) != x.code {
			t.Errorf("%s (exit code %d), want %s (%d)", got, cli.ExitCode(err), x.want, x.code)
		}
	}
}

// TestDelayText: a drain that waits for the operator says so.
func TestDelayText(t *testing.T) {
	for want, d := range map[string]membership.Delay{
		"no file has blocks there": {},
		"retire-after":             {Hold: "set retire-after"},
		"unavailable or lost":      {Unmoved: 2, Unreadable: 1},
		"takes a minute or two":    {Erasing: true},
	} {
		if got := delayText(d); !strings.Contains(got, want) {
			t.Errorf("%+v: %s, want %s", d, got, want)
		}
	}
}

// TestRemoveWarnsOfSwitch: removing the node that held the protocol ended a trial without a word. The warning comes
// before the attempt, also with --quiet.
func TestRemoveWarnsOfSwitch(t *testing.T) {
	facts := &wire.Facts{Version: 1, Protocol: 29, Nodes: []*wire.NodeFact{{Id: 1, Protocol: 29}, {Id: 2, Protocol: 30}}}
	m := membership.FromStatus(nil, &client.ClusterStatus{Nodes: []*wire.NodeStatus{{Id: 1, Facts: facts}, {Id: 2}}})
	for _, f := range facts.Nodes {
		var err error
		said := clitest.Capture(t, func() {
			err = removeNode(t.Context(), &cli.Options{Quiet: true}, m, f, lossFlags{lost: true})
		}, &os.Stderr)
		if strings.Contains(said, "from protocol 29 to 30") != (f.Id == 1) || cli.ExitCode(err) != cli.ExitFailure {
			t.Errorf("node %d: %v, after %q", f.Id, err, said)
		}
	}
}

// TestDisksOfDownNode: they were listed without a path, as empty, and like failed drives.
func TestDisksOfDownNode(t *testing.T) {
	f := &wire.DiskFact{Id: 7, Node: 2, Path: "/mnt/d2", Drive: "sdc, ata-X\n"}
	st := &client.ClusterStatus{
		Routes: &wire.Routes{Nodes: []*wire.RouteNode{{Id: 2}}},
		Nodes:  []*wire.NodeStatus{{Id: 1, Facts: &wire.Facts{Version: 1, Disks: []*wire.DiskFact{f}}}},
	}
	var out strings.Builder
	require.NoError(t, printDisks(&out, []diskRow{diskRowOf(t.Context(), membership.FromStatus(nil, st), f)}))
	want := `not served - - - - sdc, ata-X\n /mnt/d2 its node does not answer`
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%q is not in\n%s", want, &out)
	}
}

// TestDiskRowClass: a disk that was marked after its first start was still listed as "any".
func TestDiskRowClass(t *testing.T) {
	f := &wire.DiskFact{Id: 1, Node: 2}
	st := &client.ClusterStatus{
		Routes: &wire.Routes{Nodes: []*wire.RouteNode{{Id: 2}}},
		Nodes: []*wire.NodeStatus{{
			Id: 2, Facts: &wire.Facts{Version: 1, Disks: []*wire.DiskFact{f}},
			Disks: []*wire.DiskStatus{{Id: 1, Class: uint32(eggs.ClassHDD)}},
		}},
	}
	if r := diskRowOf(t.Context(), membership.FromStatus(nil, st), f); r.Class != "hdd" {
		t.Errorf("the row is %+v", r)
	}
}
