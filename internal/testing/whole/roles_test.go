package whole

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	metadataNodes = 3          // the first of a scenario's servers
	clientHost    = "10.0.1.1" // as scenario.connect has it
)

// TestSeparateRoles: three metadata nodes without disks, and storage nodes without replicas. An idle storage node does
// not get more to do as others join. Files are written, read, counted, repaired and collected, also while a storage
// node's clock is wrong, and a client that knows only a storage node survives the loss of a metadata node.
func TestSeparateRoles(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		s.checkIdleTraffic(5*time.Second, 6, 10)
		ctx, storage := s.t.Context(), s.Servers[metadataNodes:]
		var err error
		s.client, err = client.Open(ctx, client.Config{
			Addrs: []string{storage[0].host.IP + ownPort}, KeyFile: s.key(), Timeout: time.Minute,
			Network: s.Net.Host(clientHost),
		})
		require.NoError(s.t, err)
		require.NoError(s.t, s.client.SetPolicy(ctx, eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
		w := &safetyRun{scenario: s, rng: seed.Rand(s.t, 45), files: map[string]*safeFile{}}
		readAll := func() {
			for _, f := range w.files {
				require.NoError(s.t, w.read(s.client, f))
			}
		}
		w.write()
		readAll()
		s.awaitStatus(client.Healthy)
		s.await("the root counts the files", func() error {
			a, err := s.client.Walk(ctx, "/")
			if err == nil && a.Usage.Files != 2 {
				err = fmt.Errorf("usage %+v", a.Usage)
			}
			return err
		})

		s.loseStorageNode(w)
		readAll()

		require.NoError(s.t, storage[0].Shift(-time.Hour))
		s.awaitStatus(client.Degraded, "the clock of node")
		require.NoError(s.t, s.client.RemoveAll(ctx, eggs.Root))
		clear(w.files)
		s.await("the blocks are collected", func() error {
			st, err := s.client.ClusterStatus(ctx)
			if err != nil {
				return err
			}
			for _, n := range st.Nodes {
				if slices.ContainsFunc(n.Disks, func(d *wire.DiskStatus) bool { return d.Blocks > 0 }) {
					return fmt.Errorf("%s has %v", n.Address, n.Disks)
				}
			}
			return nil
		})

		s.hangCoordinator(w.write)
		readAll()
	})
}

// loseStorageNode kills a node that has a block, writes without it, declares it lost, and waits for the repair.
func (s *scenario) loseStorageNode(w *safetyRun) {
	routes := s.client.Routes()
	uses := func(id uint64) bool {
		for _, f := range w.files {
			for _, b := range w.spanOf(f).Blocks {
				if slices.ContainsFunc(routes.Disks, func(d *wire.RouteDisk) bool { return d.Id == b.Disk && d.Node == id }) {
					return true
				}
			}
		}
		return false
	}
	others := s.Servers[metadataNodes+1:]
	victim := others[slices.IndexFunc(others, func(x *Server) bool { return uses(s.id(x)) })]
	id, begin := s.id(victim), time.Now()
	require.NoError(s.t, s.Kill([]*Server{victim}))
	w.write()
	s.await("the map shows the node as dead", func() error {
		if slices.ContainsFunc(s.client.Routes().Nodes, func(n *wire.RouteNode) bool { return n.Id == id && n.Alive }) {
			return fmt.Errorf("%s is alive", victim)
		}
		return nil
	})
	if took := time.Since(begin); took > 10*time.Second { // the grace after which its disks count as silent
		s.t.Errorf("the death of a storage node was noticed after %v", took)
	}
	require.NoError(s.t, retryCDC(s.t.Context(), s.client, putNode(&wire.NodeFact{Id: id, Lost: true}, maskLost)))
	s.await("its blocks are rebuilt", func() error {
		if uses(id) {
			return fmt.Errorf("a span has a block on %s", victim)
		}
		return nil
	})
	s.awaitStatus(client.Healthy)
}

// hangCoordinator cuts off the coordinator's leader. Changes must not wait for Raft's own timers, nor for a storage
// node's request for the facts: that used to hold up its cluster map.
func (s *scenario) hangCoordinator(write func()) {
	leader := s.client.Routes().Leaders[eggs.CDCGroup]
	hung := s.Servers[slices.IndexFunc(s.Servers, func(x *Server) bool { return s.id(x) == leader })]
	s.isolate(hung.host.IP, clientHost)
	begin := time.Now()
	_, err := s.client.Mkdir(s.t.Context(), eggs.Root, "after", client.CreateOptions{Mode: 0o755})
	require.NoError(s.t, err)
	write()
	took := time.Since(begin)
	if s.t.Logf("written %v after the leader hung", took); took > 3*time.Second {
		s.t.Errorf("the failover took %v", took)
	}
}

// checkIdleTraffic starts the metadata nodes, and adds storage nodes until the cluster has each of the sizes. It
// compares the mean traffic of an idle storage node with that at the first size.
func (s *scenario) checkIdleTraffic(window time.Duration, sizes ...int) {
	const maxConns = 8 // to two relays, and for requests to and from each metadata node
	// A second, sent and received. Gossip's share depends on how the free space of this machine's disk drifts.
	const maxBytes = 12 << 10
	// For the same reason packets are not compared between sizes. Probes and their answers are 10 a second, and gossip
	// has at most 15 in each direction.
	const maxPackets = 10 + 2*15
	for _, x := range s.Servers {
		x.roles, x.disks = node.RoleMeta, 0
	}
	require.NoError(s.t, s.Begin())
	var first memnet.Traffic
	for i, size := range sizes {
		s.grow(size, node.RoleBlock, 1)
		got := s.idleTraffic(s.Servers[metadataNodes:], window)
		s.t.Logf("%d nodes: a storage node has %d connections; a second, sent and received: %d writes of %d bytes, "+
			"%d packets of %d bytes", size, got.Conns, got.Writes, got.StreamBytes, got.Packets, got.PacketBytes)
		if i == 0 {
			first = got
		}
		if got.Conns > maxConns || got.Writes > first.Writes*5/4 || got.Packets > maxPackets ||
			got.PacketBytes+got.StreamBytes > maxBytes {
			s.t.Errorf("%+v with %d nodes, %+v with %d", got, size, first, sizes[0])
		}
	}
	for _, x := range s.Servers[metadataNodes:] {
		if groups := string(s.readNodeFile(x)["groups"]); strings.ContainsAny(groups, "0123456789") {
			s.t.Errorf("%s has the replicas %s", x, groups)
		}
	}
}

// grow adds nodes until the cluster has a size.
func (s *scenario) grow(size int, roles uint32, disks int) {
	for len(s.Servers) < size {
		x, err := s.add()
		require.NoError(s.t, err)
		x.roles, x.disks = roles, disks
	}
	require.NoError(s.t, s.Ready())
}

// idleTraffic returns the mean connections of some nodes, and their mean traffic in a second.
func (s *scenario) idleTraffic(some []*Server, window time.Duration) memnet.Traffic {
	sum := func() (all memnet.Traffic) {
		for _, x := range some {
			t := s.Net.Traffic(x.host.IP)
			all.Conns, all.Writes, all.Packets = all.Conns+t.Conns, all.Writes+t.Writes, all.Packets+t.Packets
			all.StreamBytes, all.PacketBytes = all.StreamBytes+t.StreamBytes, all.PacketBytes+t.PacketBytes
		}
		return all
	}
	time.Sleep(window) // of the fake clock; the news of the joins is spread by then
	before := sum()
	time.Sleep(window)
	after, n := sum(), len(some)*int(window/time.Second)
	return memnet.Traffic{
		Conns: after.Conns / len(some), Writes: (after.Writes - before.Writes) / n,
		Packets: (after.Packets - before.Packets) / n, StreamBytes: (after.StreamBytes - before.StreamBytes) / n,
		PacketBytes: (after.PacketBytes - before.PacketBytes) / n,
	}
}
