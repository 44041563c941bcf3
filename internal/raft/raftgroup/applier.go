package raftgroup

import (
	"io"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// applier is the raft.FSM: it applies entries to the state, and wakes their waiters.
type applier struct {
	*statestore.Group
	g *Group
}

func (a *applier) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

func (a *applier) ApplyBatch(logs []*raft.Log) []any {
	n := a.g.batchLimit(logs)
	answers := a.Group.ApplyBatch(logs[:n])
	a.g.wakeWaiters()
	if a.g.id == eggs.CDCGroup {
		a.g.announceCommit()
	}
	if n < len(logs) {
		answers = append(answers, a.ApplyBatch(logs[n:])...)
	}
	return answers
}

func (a *applier) Restore(r io.ReadCloser) error {
	err := a.Group.Restore(r)
	a.g.wakeWaiters()
	return err
}
