package raftshard

import (
	"bytes"
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// soloGroup is a group of one, without a log.
type soloGroup struct {
	mem     *statestore.Memory
	machine *Machine
	entries [][]byte // what was applied
	keep    bool     // entries
	follow  bool     // does not lead
	held    *[]byte  // where the next entry goes instead of being applied

	// protocol, if set, makes the log that of an earlier release. While it returns a protocol that no leader writes any
	// more, proposed entries are applied as entries of that protocol.
	protocol func() uint32
}

// writeAt makes the group's entries those of the protocol that version returns. It returns the Config.Version of the
// leader, which prepares them at a protocol that it speaks.
func (g *soloGroup) writeAt(version func() uint32) func() uint32 {
	g.protocol = version
	return func() uint32 { return max(version(), wire.MinVersion) }
}

// backdate returns a proposed entry as the log has it.
func (g *soloGroup) backdate(data []byte) []byte {
	if g.protocol == nil || g.protocol() >= wire.MinVersion {
		return data
	}
	entry := &wire.ShardEntry{}
	if err := entry.UnmarshalVT(data); err != nil {
		panic(err)
	}
	entry.Version = g.protocol()
	return encode(entry)
}

func newSoloGroup(m *Machine) *soloGroup {
	return &soloGroup{mem: statestore.NewMemory(m.shard.Group(), m), machine: m}
}

func (g *soloGroup) Propose(_ context.Context, data []byte) (any, error) {
	if g.follow {
		return nil, &eggs.Error{Op: "raftgroup.Propose", Kind: eggs.NotLeader}
	}
	data = g.backdate(data)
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
