package raftshard

import (
	"bytes"
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// soloGroup is a group of one, without a log.
type soloGroup struct {
	mem     *statestore.Memory
	machine *Machine
	entries [][]byte // what was applied
	keep    bool     // entries
	follow  bool     // does not lead
	held    *[]byte  // where the next entry goes instead of being applied
}

func newSoloGroup(m *Machine) *soloGroup {
	return &soloGroup{mem: statestore.NewMemory(m.shard.Group(), m), machine: m}
}

func (g *soloGroup) Propose(_ context.Context, data []byte) (any, error) {
	if g.follow {
		return nil, &eggs.Error{Op: "raftgroup.Propose", Kind: eggs.NotLeader}
	}
	if h := g.held; h != nil {
		g.held = nil
		*h = bytes.Clone(data)
		return nil, &eggs.Error{Op: "raftgroup.Propose", Kind: eggs.Indeterminate}
	}
	return g.apply(data), nil
}

func (g *soloGroup) apply(data []byte) any {
	if g.keep {
		g.entries = append(g.entries, bytes.Clone(data))
	}
	return g.mem.Apply(data)
}

func (g *soloGroup) Read(context.Context) (statestore.View, error) {
	if g.follow {
		return nil, &eggs.Error{Op: "raftgroup.Read", Kind: eggs.NotLeader}
	}
	return g.mem.View(), nil
}

func (g *soloGroup) Local() statestore.View { return g.mem.View() }
func (g *soloGroup) Leads() bool            { return !g.follow }
func (g *soloGroup) Leadership(context.Context) (uint64, time.Time, error) {
	if g.follow {
		return 0, time.Time{}, &eggs.Error{Op: "raftgroup.Leadership", Kind: eggs.NotLeader}
	}
	return 1, time.Time{}, nil
}

func (g *soloGroup) OnLead(f func(ctx context.Context)) { f(context.Background()) }
