package raftgroup

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// Abstain says whether this node should rather not lead, for instance because its clock is wrong. It then
// gives its leaderships away, and stands for election only after all others.
func (h *Host) Abstain(yes bool) {
	if h.draining.Swap(yes) == yes {
		return
	}
	h.monitor.nudge()
	if yes && h.addTask() {
		go func() {
			defer h.wg.Done()
			ctx, cancel := context.WithTimeout(h.ctx, 10*transferTime)
			defer cancel()
			if err := h.Handover(ctx); err != nil {
				h.log.Warn("this node still leads", "err", err)
			}
		}()
	}
}

// Handover moves all leaderships away, in parallel, and keeps the other nodes from moving them back. A
// transfer that fails, because its target is busy, is tried again. Handover returns when no leadership is
// left. It fails with Unavailable when nobody can take those that are left, or ctx ends.
func (h *Host) Handover(ctx context.Context) error {
	h.draining.Store(true)
	h.monitor.nudge()
	for {
		h.handOverAll(ctx)
		left, takers := h.stillLed()
		if left == 0 {
			return nil
		}
		if !takers || pause(ctx, h.ctx.Done()) != nil {
			return &eggs.Error{Op: "raftgroup.Handover", Kind: eggs.Unavailable, Err: errLeft(left)}
		}
	}
}

// stillLed counts the groups with other voters that raft leads here, and reports whether another node can
// take any of them.
func (h *Host) stillLed() (left int, takers bool) {
	for _, g := range h.Groups() {
		voters := g.members().voters
		if g.state() != raft.Leader || len(voters) < 2 {
			continue
		}
		left++
		takers = takers || slices.ContainsFunc(voters, h.canTakeOver)
	}
	return left, takers
}

// canTakeOver reports whether leaderships may be handed over to n.
func (h *Host) canTakeOver(n eggs.NodeID) bool {
	return n != h.cfg.Node && h.monitor.inContact(n) && !h.monitor.isDraining(n)
}

func (h *Host) handOverAll(ctx context.Context) {
	var all sync.WaitGroup
	slots := make(chan struct{}, 2*maxMoves)
	for _, g := range h.Groups() {
		l := g.leadership.Load()
		if l == nil {
			continue
		}
		all.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			h.handOver(ctx, g, l)
		})
	}
	all.Wait()
}

// handOver tries the other voters in turn, except those that lack much of the log.
func (h *Host) handOver(ctx context.Context, g *Group, l *leadership) {
	m := g.members()
	order := h.monitor.byFitness(rotate(m.voters, int(g.id)/max(len(m.voters), 1)))
	for _, n := range order {
		if !h.canTakeOver(n) || g.lag(n, l) > closeEnough {
			continue
		}
		if ctx.Err() != nil || !g.stillLeads(l) {
			return
		}
		if g.Transfer(ctx, n) == nil {
			return
		}
	}
}

type errLeft int

func (n errLeft) Error() string { return fmt.Sprintf("%d leaderships are left", int(n)) }
