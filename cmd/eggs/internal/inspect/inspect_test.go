package inspect

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestLosses has the cases that would need much time or many nodes.
func TestLosses(t *testing.T) {
	now := time.Unix(1e9, 0)
	daily := func(keep int) []client.SnapshotPeriod { return []client.SnapshotPeriod{{Name: "daily", Keep: keep}} }
	made := []client.NamedSnapshot{{Period: "daily"}, {Period: "daily"}, {Period: "daily", Held: true}, {}}
	retire := func(was, is time.Duration) []string {
		return ClusterLosses(&wire.Facts{RetireAfterNs: int64(was)}, &wire.PutCluster{RetireAfterNs: int64(is)}, now)
	}
	for i, x := range []struct {
		losses []string
		want   string
	}{
		{periodLosses("/d", daily(2), daily(2), made), ""},
		{periodLosses("/d", daily(9), daily(1), made), "was 9. Its next run removes the oldest 2"},
		{periodLosses("/d", nil, daily(2), made), "at once removes the oldest 1"},
		{periodLosses("/d", nil, daily(3), made), ""},
		{ReleaseLosses("/d", made[0], now), ""},
		{ReleaseLosses("/d", made[2], now), "the next daily run"},
		{ReleaseLosses("/d", client.NamedSnapshot{Held: true, Expires: eggs.TimeOf(now)}, now), "removed at once"},
		{ClusterLosses(&wire.Facts{Replicas: 5}, &wire.PutCluster{Replicas: 3}, now), "3 replicas, was 5"},
		{ClusterLosses(&wire.Facts{Replicas: 3}, &wire.PutCluster{Replicas: 5}, now), ""},
		{retire(0, -1), "never rebuilt"},
		{retire(0, 2*time.Hour), "after 2 hours, was 1 hour"},
		{retire(-1, 2*time.Hour), ""},
		{retire(-time.Duration(now.UnixNano())-1, time.Hour), "the hold of the restored cluster ends"},
	} {
		if got := strings.Join(x.losses, "\n"); !strings.Contains(got, x.want) || x.want == "" && got != "" {
			t.Errorf("case %d: got %q, want %q", i, got, x.want)
		}
	}
}
