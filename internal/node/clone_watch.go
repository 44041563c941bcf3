package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/progress"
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

// watch advances the epoch, and looks for a process with this node's id that was unreachable at the start, or
// that started while this one was. announce has gossip send the epoch. rejoin is called after a clone has ended, to
// replace what the cluster has heard from it.
func (c *cloneDetector) watch(ctx context.Context, announce func(), rejoin func(context.Context)) {
	search, advance := time.NewTicker(probeEvery), time.NewTicker(epochEvery)
	defer search.Stop()
	defer advance.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-advance.C:
			c.advanceEpoch()
			announce()
		case <-search.C:
			found := false
			for _, addr := range c.suspects.addresses() {
				found = c.probe(ctx, addr) || found
			}
			if !found && c.seen.Swap(0) != 0 {
				c.advanceEpoch()
				announce()
				rejoin(ctx)
			}
		}
	}
}

// advanceEpoch raises the epoch above all that were announced with this node's id.
func (c *cloneDetector) advanceEpoch() {
	if _, err := c.dir.AdvanceEpoch(c.suspects.epoch.Load()); err != nil {
		c.log.Warn("cannot advance the epoch of the data directory", "err", err)
	}
}

// probe reports whether another process with this node's id answers at addr. The hellos tell each of the two about
// the other.
func (c *cloneDetector) probe(ctx context.Context, addr string) bool {
	ctx, cancel := progress.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := c.dial(ctx, addr)
	if err != nil {
		if kind := eggs.KindOf(err); kind == eggs.WrongCluster || kind == eggs.Permission {
			c.suspects.remove(addr)
		}
		return false
	}
	defer conn.Close()
	if !c.meet(conn.Peer(), addr) {
		c.suspects.remove(addr)
		return false
	}
	return true
}

// meet reports whether a peer is another process with this node's id, and ends this one if it started later.
func (c *cloneDetector) meet(peer *wire.Hello, where string) bool {
	if peer.Node != uint64(c.id) || peer.Start == c.start {
		return false
	}
	if peer.Start < c.start {
		c.fail(c.cloneError("node %s is also running at %s, and started there first, so this process is a clone of "+
			"it and ends; blocks written to its disks are missing now: keep them, and run 'eggs scrub /' "+
			"(runbook: clones)", c.id, where))
	} else if c.seen.Swap(peer.Start) != peer.Start {
		c.event("error", fmt.Sprintf("a clone of this node has been running at %s, and is ending; "+
			"run 'eggs scrub /' to rebuild the blocks that were written to its disks", where))
	}
	return true
}
