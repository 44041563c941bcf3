package raftgroup

import (
	"sync"

	"eggsfs/eggs"
)

// leaderTable is what this node knows about which node leads which group. The newest term wins; within one
// term, the leader's own report does. It is a hint: a leader proves itself by a majority, never by this
// table.
type leaderTable struct {
	mu      sync.Mutex
	rows    [eggs.Groups]leaderRow
	changed chan struct{}
}

type leaderRow struct {
	node eggs.NodeID // 0: the leader of that term leads no more, or none is known
	term uint64
}

func newLeaderTable() *leaderTable {
	return &leaderTable{changed: make(chan struct{})}
}

func (t *leaderTable) get(g eggs.GroupID) leaderRow {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rows[g]
}

// learn takes a row that the node from sent. It reports whether the table changed.
func (t *leaderTable) learn(from eggs.NodeID, g eggs.GroupID, row leaderRow) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.learnLocked(from, g, row) {
		return false
	}
	t.publish()
	return true
}

func (t *leaderTable) learnLocked(from eggs.NodeID, g eggs.GroupID, row leaderRow) bool {
	old := t.rows[g]
	switch {
	case row.node == 0: // from leads no more
		if old.node != from || row.term < old.term {
			return false
		}
		t.rows[g] = leaderRow{term: old.term}
	case row.term > old.term, row.term == old.term && row.node == from && old.node != from:
		t.rows[g] = row
	default:
		return false
	}
	return true
}

func (t *leaderTable) publish() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// announce wakes the waiters of Changed.
func (t *leaderTable) announce() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.publish()
}

// dropClaims forgets that node leads groups that are not in claims: the whole table that it sent does not
// have them.
func (t *leaderTable) dropClaims(node eggs.NodeID, claims *[eggs.Groups]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := false
	for i := range t.rows {
		if t.rows[i].node == node && (claims == nil || !claims[i]) {
			t.rows[i].node, changed = 0, true
		}
	}
	if changed {
		t.publish()
	}
}

// restarted is called when a node has a new process: it leads nothing.
func (t *leaderTable) restarted(node eggs.NodeID) { t.dropClaims(node, nil) }

// Leaders returns who leads each group, 0 where unknown, and in which term.
func (h *Host) Leaders() (leaders []eggs.NodeID, terms []uint64) {
	leaders, terms = make([]eggs.NodeID, eggs.Groups), make([]uint64, eggs.Groups)
	t := h.leaders
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, r := range t.rows {
		leaders[i], terms[i] = r.node, r.term
	}
	return leaders, terms
}

// Changed is closed when Leaders, Down or FailedRelays changes next.
func (h *Host) Changed() <-chan struct{} {
	h.leaders.mu.Lock()
	defer h.leaders.mu.Unlock()
	return h.leaders.changed
}

// Leader returns who leads a group, or 0.
func (h *Host) Leader(g eggs.GroupID) eggs.NodeID { return h.leaders.get(g).node }
