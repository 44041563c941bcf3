package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// proposal is an entry that a caller of Propose waits for.
type proposal struct {
	ctx    context.Context // of the caller, for markProposals
	data   []byte
	future raft.ApplyFuture    // nil until raft has it; belongs to its batch
	result chan proposalResult // holds one
}

type proposalResult struct {
	answer any
	err    error
}

// Propose has an entry committed and applied, and returns what this node's
// Machine.Apply returned for it. The caller must not touch data any more.
//
// It fails with NotLeader (naming the leader, if known), Unavailable, Busy,
// TooLarge, Canceled or Timeout when the entry is surely in no log, and with
// Indeterminate when it may be, or may come to be, committed.
func (g *Group) Propose(ctx context.Context, data []byte) (any, error) {
	tell := g.host.cfg.Proposed
	if tell == nil {
		return g.propose(ctx, data)
	}
	begin := time.Now()
	answer, err := g.propose(ctx, data)
	tell(time.Since(begin), err)
	return answer, err
}

func (g *Group) propose(ctx context.Context, data []byte) (any, error) {
	const op = "raftgroup.Propose"
	if len(data) > MaxEntry {
		return nil, &eggs.Error{
			Op: op, Kind: eggs.TooLarge,
			Err: fmt.Errorf("entry of %d bytes, at most %d", len(data), MaxEntry),
		}
	}
	for {
		if ctx.Err() != nil {
			return nil, g.contextError(ctx, op)
		}
		// Counted before reading paused: a transfer first pauses and then counts.
		if g.unanswered.Add(1) > maxProposals {
			g.unanswered.Add(-1)
			return nil, &eggs.Error{
				Op: op, Name: "group " + g.id.String(), Kind: eggs.Busy,
				Err: fmt.Errorf("%d proposals wait", maxProposals),
			}
		}
		held := g.paused.Load()
		if held == nil {
			break
		}
		g.unanswered.Add(-1)
		select {
		case <-held.over:
		case <-ctx.Done():
		case <-g.done:
			return nil, g.notLeader(op)
		}
	}
	l, err := g.awaitLeadership(ctx, op)
	if err != nil {
		g.unanswered.Add(-1)
		return nil, err
	}
	f := &proposal{ctx: ctx, data: data, result: make(chan proposalResult, 1)}
	g.submit(f)
	select {
	case r := <-f.result:
		return r.answer, g.outcome(op, r.err)
	case <-ctx.Done():
		if g.withdraw(f) {
			return nil, g.contextError(ctx, op)
		}
		return nil, g.indeterminate(op, ctx.Err())
	case <-l.abandoned:
		if g.withdraw(f) {
			return nil, g.notLeader(op)
		}
		return nil, g.indeterminate(op, raft.ErrLeadershipLost)
	case <-g.done:
		return nil, g.indeterminate(op, raft.ErrRaftShutdown)
	}
}

// submit submits a proposal at once if no batch is in flight, and otherwise with the next batch. For all replicas a
// batch costs about the same with one proposal in it and with many. Without that limit the same load costs a third
// more CPU. A second batch in flight would serve two callers sooner.
func (g *Group) submit(f *proposal) {
	g.mu.Lock()
	free := g.submitted == nil
	if free {
		g.submitted = []*proposal{f}
	} else {
		g.pending = append(g.pending, f)
	}
	batch := g.submitted
	g.mu.Unlock()
	if free {
		g.submitBatch(batch)
		go g.awaitBatch(batch)
	}
}

// withdraw takes a proposal back. It returns false if the proposal was submitted already.
func (g *Group) withdraw(f *proposal) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.pending, f)
	if i < 0 {
		return false
	}
	g.pending = slices.Delete(g.pending, i, i+1)
	g.unanswered.Add(-1)
	return true
}

// submitBatch gives a batch to raft.
func (g *Group) submitBatch(batch []*proposal) {
	until := time.Now().Add(enqueueTime)
	for _, f := range batch {
		f.future = g.raft.ApplyLog(raft.Log{Data: f.data}, max(time.Until(until), time.Millisecond))
	}
}

// awaitBatch waits for a batch, and then submits the next one, until no proposal is pending.
func (g *Group) awaitBatch(batch []*proposal) {
	for {
		for _, f := range batch {
			err := f.future.Error()
			g.unanswered.Add(-1)
			r := proposalResult{err: err}
			if err == nil {
				r.answer = f.future.Response()
			}
			f.result <- r
		}
		g.mu.Lock()
		n := min(len(g.pending), maxAppend)
		batch, g.pending = g.pending[:n:n], g.pending[n:]
		g.submitted = batch
		if n == 0 {
			g.submitted, g.pending = nil, nil
			g.mu.Unlock()
			return
		}
		g.mu.Unlock()
		g.submitBatch(batch)
	}
}

// indeterminate is the error of a proposal that may be, or may come to be, committed.
func (g *Group) indeterminate(op string, cause error) error {
	return &eggs.Error{Op: op, Name: "group " + g.id.String(), Kind: eggs.Indeterminate, Err: cause}
}

// outcome turns raft's error into ours: the Kind says whether the entry may be in a log.
func (g *Group) outcome(op string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader): // never dispatched
		return g.notLeader(op)
	case errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return &eggs.Error{Op: op, Name: "group " + g.id.String(), Kind: eggs.Unavailable, Err: err}
	}
	return g.indeterminate(op, err)
}
