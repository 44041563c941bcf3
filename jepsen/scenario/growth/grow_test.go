//go:build grow

package growth

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// grow adds a node and waits until it holds its share of the replicas.
func grow(t *testing.T, c *cluster.Cluster) *cluster.Node {
	t.Helper()
	n, err := c.Add()
	require.NoError(t, err)
	scenario.StartNode(t, n)
	return n
}

// refusedBy runs an eggs command that must fail, with an error that contains words.
func refusedBy(t *testing.T, c *cluster.Cluster, words string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), cluster.ReadyLimit)
	defer cancel()
	if out, err := c.Eggs(ctx, args...); err == nil || !strings.Contains(err.Error(), words) {
		t.Fatalf("eggs %v: %v, want a refusal that says %q\n%s", args, err, words, out)
	}
}

// TestGrowShort: under a load, a fourth node joins and takes its share. Another one is drained and removed, and its old
// identity is refused. A third loses its folder and comes back empty at the same address: its old identity is removed
// once it is declared lost.
func TestGrowShort(t *testing.T) {
	c := scenario.Start(t, 3, "--block-services", "3", "--reserve", "1 MiB")
	refusedBy(t, c, "each group has 3 voters and only 2", "node", "drain", c.Node(2).Addr)
	l := scenario.StartMountLoad(t, c, 20*time.Millisecond)
	four := grow(t, c)
	waitEven(t, c, 4)

	refusedBy(t, c, "drain", "node", "remove", c.Node(1).Addr)
	refusedBy(t, c, "it answers", "node", "remove", "--lost", c.Node(1).Addr)
	scenario.Run(t, c, "node", "drain", "--no-wait", c.Node(1).Addr)
	waitReplicas(t, c, c.Node(1).Addr, 0)
	scenario.Run(t, c, "node", "drain", "--undo", c.Node(1).Addr)
	waitEven(t, c, 4)

	four.Kill()
	require.NoError(t, os.RemoveAll(four.Data))
	require.NoError(t, four.Start()) // it has a new identity at the same address
	old := ""
	limit := time.Now().Add(cluster.ReadyLimit)
	for ; old == "" && time.Now().Before(limit); time.Sleep(200 * time.Millisecond) {
		for _, n := range listNodes(t, c) {
			if n.Address == four.Addr && n.State == "down" {
				old = n.ID
			}
		}
	}
	scenario.Run(t, c, "node", "remove", "--lost", old)
	require.NoError(t, four.WaitReady(t.Context()))
	waitEven(t, c, 4)
	for _, n := range listNodes(t, c) {
		if n.ID == old {
			t.Fatalf("the lost node is still a member: %+v", n)
		}
	}
	l.End()
	scenario.NothingIsLeft(t, c, l.One)
}

// waitReplicas waits until the node at an address holds this many replicas and leads none.
func waitReplicas(t *testing.T, c *cluster.Cluster, addr string, want int) {
	t.Helper()
	var last listedNode
	for limit := time.Now().Add(2 * cluster.ReadyLimit); time.Now().Before(limit); time.Sleep(200 * time.Millisecond) {
		for _, n := range listNodes(t, c) {
			if n.Address == addr {
				last = n
			}
		}
		if last.Replicas == want && last.Leads == 0 {
			return
		}
	}
	t.Fatalf("%+v, want %d replicas and no leader", last, want)
}

type listedNode struct {
	ID, Address, State string
	Replicas, Leads    int
	Blocks             int
}

func listNodes(t *testing.T, c *cluster.Cluster) []listedNode {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), cluster.ReadyLimit)
	defer cancel()
	out, err := c.Eggs(ctx, "node", "list", "-o", "json")
	require.NoError(t, err)
	var nodes []listedNode
	require.NoError(t, json.Unmarshal(out, &nodes))
	return nodes
}

// waitEven waits until there are this many ready nodes, and each holds and leads as many groups as the others, give or
// take one.
func waitEven(t *testing.T, c *cluster.Cluster, nodes int) {
	t.Helper()
	var last []listedNode
	for limit := time.Now().Add(2 * cluster.ReadyLimit); time.Now().Before(limit); time.Sleep(200 * time.Millisecond) {
		last = listNodes(t, c)
		ready, least, most, leads, leadm := 0, 1<<30, 0, 1<<30, 0
		for _, n := range last {
			if n.State == "ready" {
				ready++
				least, most = min(least, n.Replicas), max(most, n.Replicas)
				leads, leadm = min(leads, n.Leads), max(leadm, n.Leads)
			}
		}
		if ready == nodes && most-least <= 1 && leadm-leads <= 1 {
			return
		}
	}
	t.Fatalf("replicas and leaders are not even on %d nodes: %+v", nodes, last)
}
