package health

import (
	"slices"
	"time"

	"eggsfs/internal/display"
	"eggsfs/wire"
)

// CodeReplicasDiffer is the finding of fsck about a node whose replicas differ from the majority.
const CodeReplicasDiffer = "replicas-differ"

// CodeStateDamaged is the problem of a node that exits when it reads a damaged part of its log or state.
const CodeStateDamaged = "state-damaged"

// checkOverdue is the time without a check after which the weekly timer counts as stopped.
const checkOverdue = 21 * 24 * time.Hour

// corruptingDisks reports the disks that have damaged many blocks, until they are retired.
func (e *diagnosis) corruptingDisks() {
	for _, f := range e.facts.Disks {
		d := e.served[f.Id]
		if !d.GetCorrupting() || f.Retired {
			continue
		}
		id := display.ShortID(d.Id)
		e.problem(ofDisk("disk-corrupting", d), false,
			"they are rebuilt from parity, but the drive is failing: run 'eggs disk drain "+id+
				"' and 'eggs disk retire "+id+"', and replace it (docs/runbook/bad-blocks.md)",
			"disk %s of node %s has corrupted many blocks", disk(d), display.ShortID(f.Node))
	}
}

// NewestCheck returns the record of fsck that counts, or nil.
func NewestCheck(nodes []*wire.NodeStatus) (newest *wire.CheckRecord) {
	for _, n := range nodes {
		if n.Check.GetSequence() > newest.GetSequence() {
			newest = n.Check
		}
	}
	return newest
}

// checkFindings reports what fsck has found, except in the replicas of nodes that have been replaced since.
func (e *diagnosis) checkFindings() {
	r := NewestCheck(e.Nodes)
	if r == nil {
		return
	}
	if age := time.Duration(int64(e.Now) - max(r.Scheduled, r.Completed)); r.Scheduled != 0 && age > checkOverdue {
		e.warn(ofCluster(CodeFsckIncomplete), "see 'journalctl -u eggs-fsck' on the nodes",
			"the weekly fsck has not run for "+display.Age(age))
	}
	for _, p := range r.Findings {
		isSubject := func(n *wire.NodeFact) bool { return !n.Lost && !n.Removed && display.ShortID(n.Id) == p.Subject }
		switch {
		case slices.Contains(WarningCodes, p.Code):
			e.warn(problemKey{p.Code, p.Subject}, p.Doing, p.What)
		case p.Code != CodeReplicasDiffer || slices.ContainsFunc(e.facts.Nodes, isSubject):
			e.Problems = append(e.Problems, p)
		}
	}
}
