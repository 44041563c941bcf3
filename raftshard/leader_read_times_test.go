package raftshard

import (
	"fmt"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/atime"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func noteReadsRequest(files ...uint64) *wire.ShardRequest {
	verb := &wire.Verb{Verb: &wire.Verb_NoteReads{NoteReads: &wire.NoteReads{Files: files, Time: 1 << 62}}}
	return &wire.ShardRequest{Shard: uint32(eggs.Root.Shard()), Verbs: []*wire.Verb{verb}}
}

// oldFile creates a file that was last accessed before 1970.
func (b *bench) oldFile(t *testing.T, name string) uint64 {
	verbs := b.create(t, name, []byte("x"))
	verbs[0].GetConstruct().Atime = -1e18
	return b.do(t, verbs...).Results[0].GetConstructed().Id
}

func (b *bench) attrOf(id uint64) *wire.Attr {
	view := b.g.mem.View()
	defer view.Close()
	return attrOf(view, eggs.InodeID(id))
}

// The leader chooses the time, once a day, and only within the sender's volume.
func TestNoteReads(t *testing.T) {
	b := newBench(t)
	file := b.oldFile(t, "f")
	before, now := b.attrOf(file), b.s.clock()
	b.s.clock = func() eggs.Time { return now }
	note := func(req *wire.ShardRequest, refusal eggs.Kind, want eggs.Time) {
		t.Helper()
		changes := b.attrOf(file).Atime != int64(want)
		lastEntry := b.s.machine.time.Load()
		reply, err := b.s.Do(t.Context(), req)
		require.NoError(t, err)
		logged := b.s.machine.time.Load() != lastEntry
		a := b.attrOf(file)
		if eggs.Kind(reply.Error.GetKind()) != refusal || a.Atime != int64(want) || a.Ctime != before.Ctime || logged != changes {
			t.Fatalf("reply %v, attributes %v, logged %t; want the access time %d", reply, a, logged, want)
		}
	}
	confined, mixed := noteReadsRequest(file), b.request(append(b.create(t, "g", nil), noteReadsRequest(file).Verbs...)...)
	confined.Confinement = &wire.Confinement{Volume: uint64(eggs.MakeInodeID(eggs.KindDirectory, 9))}
	note(confined, eggs.Other, -1e18)
	note(mixed, eggs.Invalid, -1e18)
	note(noteReadsRequest(slices.Repeat([]uint64{file}, atime.MaxFiles+1)...), eggs.Invalid, -1e18)
	first := now
	note(noteReadsRequest(0, 12345, uint64(eggs.Root), file, file), eggs.Other, first)
	now += eggs.Time(atime.Resolution) - 1
	note(noteReadsRequest(file), eggs.Other, first)
	now++
	note(noteReadsRequest(file), eggs.Other, now)
}

// A leader before protocol 22 logged any verb. In its entries, NoteReads must remain the unknown verb that it was.
func TestNoteReadsBeforeItsProtocol(t *testing.T) {
	const protocol = wire.ReadTimesVersion - 1
	b := newBenchAt(t, protocol)
	file := b.oldFile(t, "f")
	for _, inSession := range []bool{false, true} {
		refusal := func(v *wire.Verb) string {
			req := b.request(v)
			if !inSession {
				req.Session = 0
			}
			reply := b.g.mem.Apply(encode(&wire.ShardEntry{Version: protocol, Request: req}))
			return fmt.Sprint(reply.(*wire.ShardReply).Error)
		}
		if got, want := refusal(noteReadsRequest(file).Verbs[0]), refusal(&wire.Verb{}); got != want {
			t.Errorf("apply answers %s, and an old node %s", got, want)
		}
	}
	if a := b.attrOf(file); a.Atime != -1e18 {
		t.Errorf("the access time is %d", a.Atime)
	}
}
