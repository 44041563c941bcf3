//go:build grow

package growth

import (
	"os"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestGrowAndShrink: a cluster goes through its whole life cycle under load. Three nodes become five, each is restarted
// in turn, two are drained and removed, and one is lost and replaced by an empty one. After each step replicas and
// leaders are balanced, and no acknowledged file is lost. In the end every file has full redundancy, although the
// operator only joined, drained and removed nodes.
func TestGrowAndShrink(t *testing.T) {
	c := scenario.Start(t, 3, "--gc-interval", "2s", "--reserve", "1 MiB")
	retireAfter(t, c, 10*time.Second)
	l := scenario.StartMountLoad(t, c, 20*time.Millisecond)
	begun := time.Now()
	step := func(what string) {
		t.Logf("%s: %s; the longest write or read so far %s", what, time.Since(begun).Round(100*time.Millisecond),
			l.Slowest().Round(time.Millisecond))
		begun = time.Now()
	}
	four, five := grow(t, c), grow(t, c)
	waitEven(t, c, 5)
	step("three nodes became five")

	for _, n := range c.Nodes() {
		require.NoError(t, n.Stop())
		scenario.StartNode(t, n)
		scenario.WaitHealthy(t, c)
	}
	waitEven(t, c, 5)
	step("each of the five restarted in turn")

	for _, n := range []*cluster.Node{c.Node(1), four} {
		scenario.Run(t, c, "node", "drain", n.Addr)
		if n := len(scenario.BlocksBelow(t, n.Data+"/blocks")); n > 0 {
			t.Fatalf("a drained node has %d blocks", n)
		}
		scenario.Run(t, c, "node", "remove", n.Addr)
		n.Kill()
	}
	waitEven(t, c, 3)
	step("five became three")

	six := grow(t, c)
	waitEven(t, c, 4)
	scenario.FullAgain(t, c, 5*time.Minute)
	five.Kill()
	require.NoError(t, os.RemoveAll(five.Data))
	scenario.Run(t, c, "node", "remove", "--lost", five.Addr)
	waitEven(t, c, 3)
	step("a node was lost for good")
	require.NoError(t, five.Start()) // with an empty folder it is another node, at the same address
	require.NoError(t, five.WaitReady(t.Context()))
	waitEven(t, c, 4)
	step("an empty node took its place")

	// Every older node is killed during the next move, that of the placer among them.
	seven, err := c.Add()
	require.NoError(t, err)
	require.NoError(t, seven.Start())
	for _, n := range []*cluster.Node{c.Node(0), c.Node(2), five, six} {
		time.Sleep(300 * time.Millisecond)
		n.Kill()
		scenario.StartNode(t, n)
	}
	require.NoError(t, seven.WaitReady(t.Context()))
	waitEven(t, c, 5)
	step("a fifth joined while each of the others was killed once")
	l.End()
	t.Logf("full redundancy of every file after %s", scenario.FullAgain(t, c, 5*time.Minute).Round(time.Second))
	scenario.Run(t, c, "check")
	scenario.NothingIsLeft(t, c, l.One)
}
