package topcmd

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/metrics"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// A stall of the machine must not fail the request to a mount.
func init() { cli.FirstAnswer = wait.Limit }

// busyCluster is a cluster of a node that works, one of an older version, and one that is down, after some seconds.
func busyCluster(seconds uint64) *client.ClusterStatus {
	var queries metrics.Durations
	for range 100 * seconds {
		queries.Observe(time.Millisecond)
	}
	c := queries.Counts()
	node := &wire.NodeStatus{Id: 1, Ready: true, Work: &wire.Work{
		Time:    int64(seconds) * int64(time.Second),
		Queries: &wire.Durations{Microseconds: uint64(c.Sum.Microseconds()), Counts: c.Trimmed()},
		Failed:  2 * seconds, Read: seconds << 20,
	}}
	for i := range uint64(4) {
		took := uint64(1000) // µs
		if i == 2 {
			took = 300_000
		}
		node.Disks = append(node.Disks, &wire.DiskStatus{
			Id: i + 1, Path: "/mnt/d", Class: 1, Work: &wire.DiskWork{Writes: 10 * seconds, WriteMicroseconds: 10 * seconds * took},
		})
	}
	return &client.ClusterStatus{
		Health: "degraded", Nodes: []*wire.NodeStatus{node, {Id: 2, Ready: true}},
		Routes: &wire.Routes{Nodes: []*wire.RouteNode{{Id: 1}, {Id: 2}, {Id: 3}}},
	}
}

// Top reports the activity between two samples, not since the start, and which disk is slow.
func TestTop(t *testing.T) {
	r := topOf(busyCluster(10), busyCluster(12))
	n := r.Nodes[0]
	if len(r.Nodes) != 3 || n.Queries != 100 || n.Failed != 2 || n.Read != 1<<20 || n.SlowestQueries < 0.0008 ||
		n.SlowestQueries > 0.001 || n.silent || !r.Nodes[1].silent || r.Nodes[2].State != "down" {
		t.Errorf("%+v", r)
	}
	if len(n.Slow) != 1 || n.Slow[0].Call != 0.3 || n.Slow[0].Typical != 0.001 {
		t.Errorf("slow disks: %+v", n.Slow)
	}
	var out bytes.Buffer
	if err := r.print(&out); err != nil || strings.Count(out.String(), "is slow: 300ms for a call, others 1ms") != 1 {
		t.Errorf("%v\n%s", err, &out)
	}
	// A node that was restarted in between begins at 0.
	if r := topOf(busyCluster(12), busyCluster(1)); !r.Nodes[0].silent {
		t.Errorf("after a restart: %+v", r.Nodes[0])
	}
}

// A mount is asked over HTTP, and another server there is not taken for one.
func TestTopMount(t *testing.T) {
	var read metrics.Durations
	var n int
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/mount" {
			t.Errorf("asked for %s", r.URL)
		}
		n++
		read.Observe(time.Millisecond)
		var all metrics.Samples
		all.Durations(metrics.MountTime, read.Counts(), "read")
		all.Value(metrics.MountRead, float64(n)*1000)
		_ = json.NewEncoder(w).Encode(all)
	}))
	defer server.Close()
	addr := strings.TrimPrefix(server.URL, "http://")
	before, err := sampleMount(t.Context(), addr)
	require.NoError(t, err)
	after, err := sampleMount(t.Context(), addr)
	require.NoError(t, err)
	after.at = before.at.Add(2 * time.Second)
	r := mountReportOf(before, after)
	if r.Read != 500 || len(r.Operations) != 1 || r.Operations[0].Name != "read" || r.Operations[0].Rate != 0.5 {
		t.Errorf("%+v", r)
	}
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	if _, err := sampleMount(t.Context(), strings.TrimPrefix(other.URL, "http://")); err == nil {
		t.Error("another server is taken for a mount")
	}
}
