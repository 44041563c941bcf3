package raftgroup

import (
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/wait"
)

// TestRelay: a node without replicas dials one relay and is dialled by nobody. It learns that another node hangs, and
// who takes its groups, as soon as the relay does. It notices when the relay is cut off from the others.
func TestRelay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 6, nil)
		relay, hung, storage := c.nodes[0], c.nodes[2], c.addNode()
		storage.start(nil)
		storage.host.SetMesh(Mesh{Relays: []eggs.NodeID{relay.id}})
		current := func() bool {
			ours, ourTerms := storage.host.Leaders()
			theirs, theirTerms := relay.host.Leaders()
			return slices.Equal(ours, theirs) && slices.Equal(ourTerms, theirTerms) &&
				slices.Equal(storage.host.Down(), relay.host.Down())
		}
		wait.Until(t, "all nodes lead", c.leading(2, 2, 2))
		wait.Until(t, "the node knows the leaders", current)
		time.Sleep(time.Second) // of the fake clock: start has begun to dial all nodes, and those dials must end
		if n := c.net.memory.Traffic(ipOf(storage.id)).Conns; n != 1 {
			t.Errorf("the node has %d connections", n)
		}

		c.net.isolate(hung.id, true)
		wait.Until(t, "the relay knows the new leaders", func() bool {
			leaders, _ := relay.host.Leaders()
			return len(relay.host.Down()) == 1 && !slices.Contains(leaders, hung.id) &&
				!slices.Contains(leaders[:len(c.groups)], 0)
		})
		time.Sleep(10 * time.Millisecond) // of the fake clock: a pass of each monitor, and the network
		if !current() || len(storage.host.FailedRelays()) > 0 {
			leaders, _ := storage.host.Leaders()
			t.Errorf("leaders %v, down %v, failed %v", leaders[:6], storage.host.Down(), storage.host.FailedRelays())
		}
		c.net.isolate(hung.id, false)
		wait.Until(t, "the node is back", func() bool { return len(storage.host.Down()) == 0 })

		c.net.isolate(relay.id, true)
		c.net.cut(relay.id, storage.id, false)
		wait.Until(t, "the relay counts as failed", func() bool { return len(storage.host.FailedRelays()) == 1 })
		c.net.isolate(relay.id, false)
		wait.Until(t, "it works again", func() bool { return len(storage.host.FailedRelays()) == 0 && current() })

		c.net.isolate(storage.id, true)
		wait.Until(t, "the relay forgets a silent caller", func() bool {
			relay.host.SetPeers(c.ids()[:3])
			return relay.host.monitor.peer(storage.id) == nil
		})
		if down := storage.host.Down(); len(down) > 0 {
			t.Errorf("a node that is cut off takes %v for down", down)
		}
	})
}
