package raftgroup

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// stallRounds is for how many checks a group that we lead may apply nothing of what is committed. Raft would keep such
// a leader forever, since its heartbeats go on. Checks are counted, not time: in a process that was stopped nothing
// could be applied. Checks during which the store wrote tables do not count either: on a slow disk writers wait for
// compactions. Nor do those during which the log stalls too: then the device is the cause, and watchLog handles it.
const stallRounds = int(LongStall / checkInterval)

// stall detects a state machine that applies nothing.
type stall struct {
	applied uint64
	wrote   int64
	rounds  int
}

// check compares what is committed with what is applied. It returns true after limit checks without progress.
// wrote counts the bytes of the store's tables.
func (s *stall) check(committed, applied uint64, wrote int64, limit int) bool {
	if applied >= committed || applied != s.applied || wrote != s.wrote {
		*s = stall{applied: applied, wrote: wrote}
		return false
	}
	s.rounds++
	return s.rounds == limit
}

// checkState stops a replica whose machine hangs, and ends the node if a group that it leads applies nothing for
// another reason. It gives leaderships away while the state store can't write.
func (mon *monitor) checkState() {
	h, limit := mon.host, mon.host.cfg.stallRounds
	inspected := false // that reads all stacks, and all groups may wait for one disk
	for _, g := range h.Groups() {
		if g.Stopped() != nil || mon.log.stalled.Load() > 0 {
			g.watch.stall, g.watch.hang = stall{}, hang{}
			continue
		}
		if g.watch.hang.check(g.replica.state.Applying(), limit) && !inspected {
			inspected = !g.stopIfHung(limit)
		}
		if g.state() != raft.Leader {
			g.watch.stall = stall{}
			continue
		}
		committed := g.replica.log.StateIndex(g.raft.CommitIndex())
		if g.watch.stall.check(committed, g.AppliedIndex(), h.store.state.Written(), limit) && !g.stopIfHung(limit) {
			h.cfg.Fatal(&eggs.Error{
				Op: "raftgroup.Host", Name: "group " + g.id.String(), Kind: eggs.Timeout, Err: fmt.Errorf(
					"the state store stands still: nothing was applied for %v, though entries are committed",
					checkInterval*time.Duration(limit)),
			})
		}
		if g.AppliedIndex() < committed { // a read of the state may hang
			h.store.log.Probe()
		}
	}
	if !h.store.state.Failing() || !h.addTask() {
		return
	}
	if mon.handingOver.Swap(true) {
		h.wg.Done()
		return
	}
	go func() {
		defer h.wg.Done()
		defer mon.handingOver.Store(false)
		ctx, cancel := context.WithTimeout(h.ctx, 10*transferTime)
		defer cancel()
		h.handOverAll(ctx)
	}()
}

// givesLeadershipsAway reports whether other nodes are to lead instead of this one.
func (h *Host) givesLeadershipsAway() bool {
	return h.draining.Load() || h.store.state.Failing() || h.monitor.log.quarantined.Load()
}
