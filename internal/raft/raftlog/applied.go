package raftlog

import (
	"github.com/hashicorp/raft"
)

// SetApplied tells the log that the state durably holds everything up to the entry at index, which has the term.
// It is called at a start, and after a snapshot was installed.
//
// If the log has that very entry, nothing changes: the entries before it are those that were applied.
// Otherwise its entries up to index were never committed, or end before the snapshot, and are voided.
//
// Entries after index stay, although they are void too. raft believes in them until a leader's entries
// contradict them one by one. For that it asks for the term of the entry before those, so GetLog answers for
// index with its term. Without that answer, a deposed leader with more entries than its successor would be
// sent one snapshot after another.
func (g *Group) SetApplied(index, term uint64) error {
	if index == 0 {
		return nil
	}
	var l raft.Log
	err := g.GetLog(index, &l)
	if err != nil && err != raft.ErrLogNotFound {
		return err
	}
	g.mu.Lock()
	g.applied, g.appliedTerm = index, term
	first := g.first
	empty := len(g.pos) == 0
	g.mu.Unlock()
	if err == nil && l.Term == term || empty || first > index {
		return nil
	}
	return g.DeleteRange(first, index)
}

// answerApplied answers for the entry of SetApplied, if the log is empty or begins just after it. raft asks for
// its term only: to send the entry itself, raft would have to ask for the one before, too, and then sends a
// snapshot instead. The caller holds mu.
func (g *Group) answerApplied(index uint64, l *raft.Log) bool {
	if index != g.applied || index < 2 || len(g.pos) > 0 && g.first != index+1 {
		return false
	}
	*l = raft.Log{Index: index, Term: g.appliedTerm, Type: raft.LogNoop, Extensions: []byte(placeholder)}
	return true
}

// placeholder is in the Extensions of that answer.
const placeholder = "placeholder"

// IsPlaceholder reports whether GetLog made an entry up, for SetApplied. Only its index and term are true, so it must
// never be sent to another replica.
func IsPlaceholder(l *raft.Log) bool {
	return l.Type == raft.LogNoop && string(l.Extensions) == placeholder
}
