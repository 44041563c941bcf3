package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestUpgrade: a cluster is upgraded node by node to binaries with the next protocol version, while old clients write
// and read. No operation fails, since a node transfers leadership before it stops. While one node is old, all nodes
// write only entries that it understands, or it would exit. After the last node, the cluster's protocol rises
// automatically. From then on old binaries are refused, with the reason: as a new node; by the data folder; and, if the
// folder has not recorded the protocol, by an entry in the log or state. All replicas have the same state.
func TestUpgrade(t *testing.T) {
	needs.Mount(t)
	t.Parallel()
	next := t.TempDir()
	scenario.Sh(t, "go build -ldflags '-s -w -X eggsfs/wire.ahead=+' -o %s/ eggsfs/cmd/eggsnode", next)
	c := scenario.StartInMemory(t, 3, "--block-services", "3", "--reserve", "1 MiB")
	l := scenario.StartMountLoad(t, c, 150*time.Millisecond)
	old := protocol(t, c)
	for _, n := range c.Nodes() {
		if v := protocol(t, c); v != old {
			t.Fatalf("version %d, though node %d is not upgraded", v, n.Index+1)
		}
		require.NoError(t, n.Stop())
		n.Bin = next
		scenario.StartNode(t, n)
		scenario.WaitHealthy(t, c)
		if strings.Contains(n.LogTail(), "not handed over") {
			t.Errorf("node %d stopped while it led:\n%s", n.Index+1, n.LogTail())
		}
	}
	known, forgot := fmt.Sprintf(`"protocol": %d`, old+1), fmt.Sprintf(`"protocol": %d`, old)
	scenario.WaitOutput(t, c, known, "status", "-o", "json")
	t.Logf("upgraded; the longest write or read of a file took %s", l.Slowest().Round(time.Millisecond))

	// The refusals need the protocol in the node's folder, and an entry in it in the node's state.
	for _, n := range c.Nodes() {
		scenario.WaitFile(t, n.Log(), fmt.Sprintf("the cluster speaks protocol %d now", old+1))
	}
	lib := scenario.Library(t, c)
	_, err := lib.Shard(t.Context(), 0)
	require.NoError(t, err)
	scenario.ReplicasEqual(t, c, lib, 1)
	last := c.Node(2)
	require.NoError(t, last.Stop())
	refusedStart(t, last, "the cluster has come to version")
	file := filepath.Join(last.Data, "node.json")
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(b), known, forgot, 1)), 0o600))
	refusedStart(t, last, "written in version")
	last.Bin = next
	require.NoError(t, last.Start())
	require.NoError(t, last.WaitReady(t.Context()))

	l.End()
	scenario.ReplicasEqual(t, c, lib, eggs.Groups)
	stranger, err := c.Add()
	require.NoError(t, err)
	refusedStart(t, stranger, "the cluster has come to version")
	scenario.NothingIsLeft(t, c, l.One)
}

// refusedStart starts a node with the old binary, which must exit with an error that contains words.
func refusedStart(t *testing.T, n *cluster.Node, words string) {
	t.Helper()
	n.Bin = scenario.Binaries()
	require.NoError(t, n.Start())
	if err := n.WaitReady(t.Context()); err == nil || !strings.Contains(err.Error(), words) {
		t.Fatalf("an old binary is started on node %d: %v, want a refusal that says %q", n.Index+1, err, words)
	}
}

// protocol returns the protocol that the cluster speaks.
func protocol(t *testing.T, c *cluster.Cluster) int {
	t.Helper()
	var st struct{ Protocol int }
	require.NoError(t, json.Unmarshal([]byte(scenario.Run(t, c, "status", "-o", "json")), &st))
	return st.Protocol
}
