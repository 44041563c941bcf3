package mounts

import (
	"math"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/whole"
)

// isolationTime is longer than an election, and shorter than recoveryTime.
const isolationTime = 6 * time.Second

// TestSharingOnNodes is TestSharing on three whole nodes. Mounts still reach a node that is cut off from the others, so
// its deposed leaders can go on serving them.
func TestSharingOnNodes(t *testing.T) {
	needs.Time(t)
	for s := range seed.Runs(t, 1) {
		if history, err := runScenario(t, s, startNodes, newMixed); err != nil {
			t.Errorf("%s\n%v\nto repeat: make explore TEST=TestSharingOnNodes SEED=%d", history, err, s)
		}
	}
}

type nodeCluster struct {
	*whole.Cluster
	s   *scenario
	dir string
}

func startNodes(s *scenario, seed uint64) {
	c := &nodeCluster{s: s, dir: s.t.TempDir()}
	var err error
	c.Cluster, err = whole.NewCluster(3, seed, c.dir, c.dir, s.logf)
	require.NoError(s.t, err)
	s.t.Cleanup(c.Close)
	require.NoError(s.t, c.Begin())
	s.cluster, s.net = c, c.Net
	s.serial = 2 * (math.MaxUint8 + 1) // the mounts' hosts follow those of package whole
	s.maxWait = 2 * maxWait            // the nodes also move leaders by themselves
	s.rounds, s.faults = rounds/2, append([]*fault{failovers, failovers, failovers, failovers}, faults[2:]...)
}

func (c *nodeCluster) connect(o client.Config) *client.Client {
	x, _, err := c.ClientWith(c.s.t.Context(), o)
	require.NoError(c.s.t, err)
	c.s.t.Cleanup(func() { x.Close() })
	return x
}

func (c *nodeCluster) hosts() (all []string) {
	for _, node := range c.Servers {
		all = append(all, node.IP())
	}
	return all
}

func (c *nodeCluster) shards() (all []eggs.ShardID) {
	for i := range eggs.Shards {
		all = append(all, eggs.ShardID(i))
	}
	return all
}

func (c *nodeCluster) end() {
	if c.s.err != nil {
		c.s.logf("the logs of the nodes:\n%s", whole.Logs(c.dir))
	}
}

func (c *nodeCluster) elect() { c.isolate(oneOf(c.s.rng, c.hosts()...)) }

func (c *nodeCluster) isolate(node string) {
	c.s.logf("%s is cut off from the other nodes for %v", node, isolationTime)
	c.s.cut(node, true, true)
	time.AfterFunc(isolationTime, func() { c.s.cut(node, false, false) })
	c.s.excuseWaits("")
}

// failOver isolates each node in turn, so that every leader is deposed.
func (c *nodeCluster) failOver() {
	for _, i := range c.s.rng.Perm(len(c.Servers)) {
		c.isolate(c.hosts()[i])
		c.s.sleep(isolationTime + time.Second)
	}
}

// Freeze takes the majority from all groups.
func (c *nodeCluster) Freeze() (thaw func()) {
	set := func(cut bool) {
		for _, node := range c.hosts() {
			c.s.cut(node, cut, cut)
		}
	}
	set(true)
	return func() { set(false) }
}
