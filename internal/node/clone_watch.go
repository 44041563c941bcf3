package node

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/wire"
)

// Timings of the search for another process with this node's id.
const (
	probeEvery = time.Second
	// formerAddressWatch is how long a node that has moved probes its former address. After that only gossip reveals a
	// process there, which can take 15 s, or longer in a large cluster.
	formerAddressWatch = time.Hour
	// announcedWatch is how long an address from gossip is probed. Most are left over from before a restart.
	announcedWatch = 30 * time.Second
)

// suspects are the addresses at which another process may run with this node's id. The zero value is empty.
type suspects struct {
	mu    sync.Mutex
	until map[string]time.Time
	epoch atomic.Int64 // the latest that another process has announced
}

func (s *suspects) add(addr string, watch time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = map[string]time.Time{}
	}
	if until := time.Now().Add(watch); until.After(s.until[addr]) {
		s.until[addr] = until
	}
}

func (s *suspects) remove(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.until, addr)
}

func (s *suspects) addresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.until, func(_ string, until time.Time) bool { return time.Now().After(until) })
	return slices.Sorted(maps.Keys(s.until))
}

// announced takes an announcement of this node's id that this process did not make. Calls don't overlap.
func (s *suspects) announced(other gossip.NodeInfo) {
	s.add(other.Addr, announcedWatch)
	s.epoch.Store(max(s.epoch.Load(), other.Epoch))
}

// watchClones advances the epoch, and looks for a process with this node's id that was unreachable at the start, or
// that started while this one was.
func (n *Node) watchClones(ctx context.Context) {
	probe, advance := time.NewTicker(probeEvery), time.NewTicker(epochEvery)
	defer probe.Stop()
	defer advance.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-advance.C:
			n.announceEpoch()
		case <-probe.C:
			found := false
			for _, addr := range n.suspects.addresses() {
				found = n.probeClone(ctx, addr) || found
			}
			if !found && n.cloneSeen.Swap(0) != 0 {
				n.reclaimIdentity(ctx)
			}
		}
	}
}

func (n *Node) announceEpoch() {
	if _, err := n.dir.AdvanceEpoch(n.suspects.epoch.Load()); err != nil {
		n.log.Warn("cannot advance the epoch of the data folder", "err", err)
	}
	n.gossip.Update()
}

// reclaimIdentity replaces what the cluster has heard from a clone that has ended: its epoch and its address.
func (n *Node) reclaimIdentity(ctx context.Context) {
	n.announceEpoch()
	n.joinGossip(ctx)
	n.enrolAgain()
}

// probeClone reports whether another process with this node's id answers at addr. The hellos tell each of the two about
// the other.
func (n *Node) probeClone(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr: addr, Hello: n.hello(),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, addr, wire.ALPNRPC) },
	})
	if err != nil {
		if kind := eggs.KindOf(err); kind == eggs.WrongCluster || kind == eggs.Permission {
			n.suspects.remove(addr)
		}
		return false
	}
	defer conn.Close()
	if !n.meetClone(conn.Peer(), addr) {
		n.suspects.remove(addr)
		return false
	}
	return true
}

// meetClone reports whether a peer is another process with this node's id, and ends this one if it started later. A
// released binary has no start and can't be made to end, so it counts as the earlier one.
func (n *Node) meetClone(peer *wire.Hello, where string) bool {
	if peer.Node != uint64(n.id) || peer.Start == n.start {
		return false
	}
	if peer.Start < n.start {
		n.fail(n.cloneError("node %s is also running at %s, and started there first, so this process is a clone of "+
			"it and ends; blocks written to its disks are missing now: keep them, and run 'eggs scrub /' "+
			"(runbook: clones)", n.id, where))
	} else if n.cloneSeen.Swap(peer.Start) != peer.Start {
		n.events.add("error", fmt.Sprintf("a clone of this node has been running at %s, and is ending; "+
			"run 'eggs scrub /' to rebuild the blocks that were written to its disks", where))
	}
	return true
}
