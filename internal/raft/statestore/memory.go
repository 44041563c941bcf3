package statestore

import (
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// Memory runs a Machine without Raft, on a store in memory, for tests of machines. It treats entries as a
// node does. Only one goroutine may use it.
type Memory struct {
	id    eggs.GroupID
	state *Store
	group *Group
	index uint64
}

// NewMemory returns an empty state of the group with m on top. Faults panic.
func NewMemory(id eggs.GroupID, m Machine) *Memory {
	s, err := Open("", Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	ms := &Memory{id: id, state: s}
	ms.open(m)
	return ms
}

func (ms *Memory) open(m Machine) {
	g, err := ms.state.Group(ms.id, m)
	if err != nil {
		panic(err)
	}
	ms.group, ms.index = g, g.AppliedIndex()
}

// Apply applies one entry with the next index and returns the machine's answer.
func (ms *Memory) Apply(data []byte) any { return ms.ApplyBatch(data)[0] }

// ApplyBatch applies entries as a node does when they come together: in one write to the store, each seeing
// those before it.
func (ms *Memory) ApplyBatch(data ...[]byte) []any {
	logs := make([]*raft.Log, len(data))
	for i, d := range data {
		ms.index++
		logs[i] = &raft.Log{Index: ms.index, Term: 1, Type: raft.LogCommand, Data: d}
	}
	return ms.group.ApplyBatch(logs)
}

// Index returns the index of the last entry applied.
func (ms *Memory) Index() uint64 { return ms.index }

// View returns the state as of now, to be closed.
func (ms *Memory) View() View { return ms.group.View() }

// Hash returns a checksum of all keys and values, to compare with another machine's.
func (ms *Memory) Hash() uint32 { return ms.group.Hash() }

// Reopen puts a new machine on the same keys, as a restart of the node does.
func (ms *Memory) Reopen(m Machine) {
	ms.state.forget(ms.id)
	ms.open(m)
}

// Close frees the memory.
func (ms *Memory) Close() {
	if err := ms.state.Close(); err != nil {
		panic(err)
	}
}
