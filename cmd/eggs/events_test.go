package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/wire"
)

// TestFollowNewEventsOnly: "events -n 0 -f" prints no event from before its start.
func TestFollowNewEventsOnly(t *testing.T) {
	out := capture(t, func() {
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
			if err := watchEvents(ctx, &options{}, status, 0, true); err != nil {
				t.Error(err)
			}
		})
	}, &os.Stdout)
	if strings.Contains(out, "earlier") || !strings.Contains(out, "later") {
		t.Errorf("it printed %q", out)
	}
}
