package bigtree

import (
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// The layout of each file.
const (
	data     = 10
	Width    = data + 4 // blocks
	cellSize = 1 << 20
	FileSize = data * cellSize
)

// Shard describes the root's shard with all files in that directory. Each has one span of 10+4.
type Shard struct {
	Files int

	// Sets is the number of disjoint sets of Width disks; 0 means 1. File i is on set i%Sets. Disks and nodes are
	// numbered from 1, and disk d is in node (d-1)%Width+1, so that no span is at risk.
	Sets int
}

// Block returns the disk and the id of block j of file i.
func (c Shard) Block(i, j int) (eggs.DiskID, eggs.BlockID) {
	return eggs.DiskID(i%max(c.Sets, 1)*Width + j + 1), eggs.MakeBlockID(eggs.Root.Shard(), uint64(i*Width+j+1))
}

// Open returns a store in a temporary directory whose group eggs.Root.Shard().Group() has the state, with m on top. The
// store is closed when the test ends.
func Open(t testing.TB, c Shard, m statestore.Machine) *statestore.Group {
	t.Helper()
	s, err := statestore.Open(t.TempDir(), statestore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	g, err := s.Group(eggs.Root.Shard().Group(), m)
	if err == nil {
		err = g.SeedTables(1, 1, raft.Configuration{}, c.Fill)
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// Fill calls add for each key of the state in increasing order: 17 for each file. add must not keep its arguments. Fill
// fits statestore.Group.SeedTables and raftgroup.Seed.AddTables.
func (c Shard) Fill(add func(k, v []byte) error) error {
	shard := eggs.Root.Shard()
	memory := statestore.NewMemory(shard.Group(), raftshard.NewMachine(shard, nil))
	defer memory.Close()
	memory.Apply(encode(nil, &wire.ShardEntry{
		Clock: created, Version: wire.MaxVersion, Request: &wire.ShardRequest{Shard: uint32(shard)},
	}))
	view := memory.View()
	defer view.Close()
	p := &Plan{spans: []span{{FileSize, eggs.Parity{D: data, P: Width - data}}}}
	p.disks = make([][]*wire.DiskFact, max(c.Sets, 1))
	for i := range uint64(len(p.disks) * Width) {
		p.disks[i/Width] = append(p.disks[i/Width], &wire.DiskFact{Id: i + 1, Node: i%Width + 1})
	}
	p.build([]Tree{{Top: eggs.Root, Files: c.Files}}, nil)
	return p.FillShard(shard, view, add)
}
