package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// planted is a statestore.Tx on stored, for one entry that is not refused.
type planted struct {
	stored
	t *testing.T
}

func (s planted) Set(key, value []byte) { s.stored[string(key)] = append([]byte{}, value...) }
func (s planted) Delete(key []byte)     { delete(s.stored, string(key)) }
func (s planted) Keep()                 {}
func (s planted) Rollback()             { s.t.Fatal("the entry is refused") }

// TestRecount: RecountUsage corrects all wrong counters of a directory. Nothing else can, as other changes only add
// differences.
func TestRecount(t *testing.T) {
	c := newCheckedShard(t)
	root := key1(tableDirectory, eggs.Root)
	dir := eggs.MakeInodeID(eggs.KindDirectory, 1<<40)
	for dir.Shard() == eggs.Root.Shard() {
		dir++
	}
	change(c.stored, edgeOf("small"), func(e *EdgeRecord) { e.Target, e.Size = uint64(dir), 0 })
	change(c.stored, root, func(d *DirectoryRecord) { d.Bytes, d.Directories, d.BelowFiles = 7, 5, 9 })
	change(c.stored, key2(tableSubtree, eggs.Root, dir+1), func(s *SubtreeRecord) { s.Names, s.Bytes = 1, 3 })
	c.stored[string(key1(tableUnreported, eggs.Root))] = nil
	c.state(func(s *state) { s.unreported++ })
	miscounted := func() (n int) {
		for _, f := range Check(c, eggs.Root.Shard()) {
			if f.Invariant == 46 {
				n++
			}
		}
		return n
	}
	if n := miscounted(); n != 4 {
		t.Fatalf("%d faults are seen of those that were planted", n)
	}
	m := NewMachine(eggs.Root.Shard(), nil)
	m.Restored(c)
	reply := m.Apply(planted{c.stored, t}, statestore.Entry{Data: encode(&wire.ShardEntry{
		Version: wire.MaxVersion, Request: &wire.ShardRequest{
			Shard: uint32(eggs.Root.Shard()), Session: c.session, Sequence: 1000, Lowest: 1000,
			Verbs: []*wire.Verb{{Verb: &wire.Verb_RecountUsage{RecountUsage: &wire.RecountUsage{Dir: uint64(eggs.Root)}}}},
		},
	})}).(*wire.ShardReply)
	if n := miscounted(); reply.Error != nil || n != 0 {
		t.Errorf("%d faults are left: %v %v", n, reply.Error, Check(c, eggs.Root.Shard()))
	}
	if d, _ := load[DirectoryRecord](c, root); total(d) != (usage{files: 1, dirs: 1, bytes: 100}) {
		t.Errorf("the root has %+v", total(d))
	}
}
