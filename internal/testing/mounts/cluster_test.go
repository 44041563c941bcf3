package mounts

import (
	"maps"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

// cluster is what the mounts of a scenario run on. scenario.mu is held during its faults.
type cluster interface {
	connect(client.Config) *client.Client
	hosts() []string
	shards() []eggs.ShardID // that may be in use

	elect()    // gives groups new leaders, which count every client's silence from zero; it does not wait
	failOver() // changes the leaders a few times; the old ones lose some answers
	Freeze() (thaw func())
	end() // precedes the end of the mounts
}

// startCluster gives a scenario its cluster and its network.
type startCluster func(s *scenario, seed uint64)

// memoryCluster is quick, but its leaders change in an instant.
type memoryCluster struct {
	*memcluster.World
	s    *scenario
	keys memcluster.KeyCount
}

func inMemory(s *scenario, seed uint64) {
	c := &memoryCluster{s: s}
	s.cluster, s.net = c, memnet.New(seed)
	c.World = memcluster.New(s.t, memcluster.Config{Network: s.net.Host(clusterHost), Keys: &c.keys})
}

func (c *memoryCluster) connect(o client.Config) *client.Client {
	return c.ClientWith(client.Options{
		Network: o.Network, Lease: o.Lease, WriteBehind: o.WriteBehind, Timeout: o.Timeout, Logger: o.Logger,
		Clock: func() time.Duration { return time.Since(c.s.begun) },
	})
}

func (c *memoryCluster) hosts() []string        { return []string{clusterHost} }
func (c *memoryCluster) shards() []eggs.ShardID { return shardsOf(c.World) }
func (c *memoryCluster) end()                   { c.Calm() }

func (c *memoryCluster) elect() {
	c.s.logf("new leaders")
	for _, g := range slices.Sorted(maps.Keys(c.Groups())) {
		c.Elect(g, c.s.rng.IntN(len(c.Nodes)))
	}
	c.Publish()
	c.s.excuseWaits("")
}

func (c *memoryCluster) failOver() {
	s := c.s
	for range 1 + s.rng.IntN(3) {
		c.Lose(wire.MethodShard, 1+s.rng.IntN(3))
		c.Lose(wire.MethodCdc, 1)
		s.sleep(time.Duration(s.rng.Int64N(int64(3 * time.Millisecond))))
		c.elect()
		s.sleep(time.Duration(s.rng.Int64N(int64(time.Second))))
	}
	c.Calm()
}
