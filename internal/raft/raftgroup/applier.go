package raftgroup

import (
	"io"
	"runtime"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/raft/statestore"
)

// applier is the raft.FSM: it applies entries to the state, and wakes their waiters.
type applier struct {
	*statestore.Group
	g        *Group
	labelled bool
}

func (a *applier) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

func (a *applier) ApplyBatch(logs []*raft.Log) []any {
	if !a.labelled {
		bug.Label(a.g.applierLabel())
		a.labelled = true
	}
	n := a.g.batchLimit(logs)
	answers := a.applyOrExit(logs[:n])
	a.g.wakeWaiters()
	if a.g.id == eggs.CDCGroup {
		a.g.announceCommit()
	}
	if n < len(logs) {
		answers = append(answers, a.ApplyBatch(logs[n:])...)
	}
	return answers
}

// applyOrExit ends raft's goroutine when the replica is stopped. After a return, raft would report success to the
// proposers, and go on with the next batch.
func (a *applier) applyOrExit(logs []*raft.Log) []any {
	if a.g.Stopped() != nil {
		runtime.Goexit()
	}
	answers, failed, caught := a.TryBatch(logs, a.g.host.cfg.Bugs)
	if caught != nil {
		a.g.stopAt(failed, caught)
		runtime.Goexit()
	}
	return answers
}

func (a *applier) Restore(r io.ReadCloser) error {
	err := a.Group.Restore(r)
	a.g.wakeWaiters()
	return err
}
