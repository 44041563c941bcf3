package monitorcmd

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestFollowNewEventsOnly: "events -n 0 -f" prints no event from before its start.
func TestFollowNewEventsOnly(t *testing.T) {
	out := clitest.Capture(t, func() {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			events, calls := []*wire.Event{{Time: 1, Text: "earlier"}, {Time: 2, Text: "later"}}, 0
			status := func(context.Context) (*client.ClusterStatus, error) {
				if calls++; calls == len(events) {
					cancel()
				}
				return &client.ClusterStatus{Nodes: []*wire.NodeStatus{{Events: events[:calls]}}}, nil
			}
			if err := watchEvents(ctx, &cli.Options{}, status, 0, true); err != nil {
				t.Error(err)
			}
		})
	}, &os.Stdout)
	if strings.Contains(out, "earlier") || !strings.Contains(out, "later") {
		t.Errorf("it printed %q", out)
	}
}

// TestEventsOfSilentNode: only one node has the event of a change, so without a warning nobody seems to have made it.
// With --follow there is one warning for each outage.
func TestEventsOfSilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		silent := [][]eggs.NodeID{{2 << 60}, {2 << 60}, nil, {2 << 60}}
		status := func(context.Context) (*client.ClusterStatus, error) {
			st := &client.ClusterStatus{Silent: silent[0]}
			silent = silent[1:]
			if len(silent) == 0 {
				cancel()
			}
			return st, nil
		}
		var err error
		out := clitest.CaptureOutput(t, func() { err = watchEvents(ctx, &cli.Options{Quiet: true}, status, 100, true) })
		const warning = "eggs: the events of node 20000000 are missing, since it does not answer; see its log\n"
		if err != nil || out != warning+warning {
			t.Errorf("printed %q, error %v; want twice %q", out, err, warning)
		}
	})
}
