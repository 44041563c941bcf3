package raftshard

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// restoredShard is a shard that was backed up while a repair wrote two blocks for a file's span.
type restoredShard struct {
	*bench
	file, scratch uint64
	holder        uint64   // is under construction, and a linked file shares its span
	old           []uint64 // the blocks that the backup names
	moved         []*wire.Certificate
}

// mirrorLabels returns the labels of the two blocks of a span of bench.spanOfBlocks.
func mirrorLabels(origin uint64) [][]byte {
	first := blockswap.Label{Origin: origin, Parity: eggs.Parity{D: 1, P: 1}, Stripes: 1}
	second := first
	second.Position = 1
	return [][]byte{first.Bytes(), second.Bytes()}
}

func newRestoredShard(t *testing.T) *restoredShard {
	r := &restoredShard{bench: newBench(t)}
	newest := func() uint32 { return wire.MaxVersion }
	r.s.blocks, r.s.version = twoDisks{}, newest
	r.file = r.id(t)
	cookie := r.spanOfBlocks(t, r.file, true)
	r.do(t, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
		File: r.file, Cookie: cookie, Dir: uint64(eggs.Root), Name: "f",
	}}})
	for _, b := range r.span(t).blocks() {
		r.old = append(r.old, b.Id)
	}
	r.holder = r.id(t)
	share := shareVerb(0, r.holder, 0, 100)
	share.GetShareSpans().SourceCookie = r.spanOfBlocks(t, r.holder, true)
	r.compose(t, "version", share)
	r.scratch = r.id(t)
	r.moved = r.do(t,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Id: r.scratch, LifeNs: int64(time.Minute)}}},
		&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
			Size: 100, D: 1, P: 1, Stripes: 1, CellSize: eggs.CellAlign, BlockCrcs: []uint32{1, 1},
			StripeCrcs: []uint32{1}, Labels: mirrorLabels(r.old[0]),
		}}}).Results[1].GetSpanInitiated().Certificates

	backup, revived := stored{}, seeder{}
	view := r.g.mem.View()
	view.Scan(nil, nil, false, func(k, v []byte) bool {
		backup[string(k)] = bytes.Clone(v)
		return true
	})
	view.Close()
	keys, later := slices.Sorted(maps.Keys(backup)), eggs.TimeOf(time.Now().Add(time.Hour))
	next := Revived(r.shard, later, func() (k, v []byte, err error) {
		if len(keys) == 0 {
			return nil, nil, io.EOF
		}
		k, keys = []byte(keys[0]), keys[1:]
		return k, backup[string(k)], nil
	})
	for k, v, err := next(); err == nil; k, v, err = next() {
		revived[string(k)] = v
	}
	r.g.mem = statestore.NewMemory(r.shard.Group(), revived)
	t.Cleanup(r.g.mem.Close)
	r.g.mem.Apply(nil)
	r.g.machine = NewMachine(r.shard, r.s.key)
	r.g.mem.Reopen(r.g.machine)
	r.s = New(Config{
		Shard: r.shard, Group: r.g, Machine: r.g.machine, Version: newest, Clock: func() eggs.Time { return later },
	})
	r.session = 0
	open := &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}}
	r.session = r.do(t, open).Results[0].GetSessionOpened().Session
	return r
}

func (r *restoredShard) span(t *testing.T) *span {
	view := r.g.mem.View()
	defer view.Close()
	if faults := Check(view, r.shard); len(faults) > 0 {
		t.Fatal(faults)
	}
	s, _ := spanRecord(view, eggs.InodeID(r.file), 0)
	return s
}

func (r *restoredShard) record(t *testing.T, v *wire.RecordSearch) {
	r.do(t, &wire.Verb{Verb: &wire.Verb_RecordSearch{RecordSearch: v}})
}

func (r *restoredShard) relocate(t *testing.T, blocks ...*wire.Block) error {
	reply, err := r.s.Do(t.Context(), r.request(&wire.Verb{Verb: &wire.Verb_RelocateSpan{RelocateSpan: &wire.RelocateSpan{
		File: r.file, Old: r.old, Location: &wire.Location{
			D: 1, P: uint32(len(blocks) - 1), Stripes: 1, CellSize: eggs.CellAlign, StripeCrcs: []uint32{1}, Blocks: blocks,
		},
	}}}))
	require.NoError(t, err)
	return reply.Error.AsError()
}

// TestRelocateSpan: a span takes the blocks that a scratch file had in the backup, and keeps its origin. A block that
// was not found is marked as damaged.
func TestRelocateSpan(t *testing.T) {
	r := newRestoredShard(t)
	r.record(t, &wire.RecordSearch{Step: wire.RecordSearch_BEGIN})
	first, second := &wire.Block{Disk: 7, Id: r.moved[0].Block}, &wire.Block{Disk: 8, Id: r.moved[1].Block}
	for what, bad := range map[string]*wire.Block{
		"the same disk":             {Disk: 7, Id: second.Id},
		"the same block":            {Disk: 8, Id: first.Id},
		"a block of another shard":  {Disk: 8, Id: second.Id ^ 1},
		"a block after the restore": {Disk: 8, Id: r.s.Search().FirstBlock},
	} {
		if err := r.relocate(t, first, bad); !errors.Is(err, eggs.Invalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	require.NoError(t, r.relocate(t, first, second, &wire.Block{Disk: 9}))
	if s := r.span(t); s.SpanRecord.Origin != r.old[0] || s.blocks()[1].Id != second.Id ||
		!slices.Equal(s.SpanRecord.Damaged, []uint64{s.blocks()[2].Id}) {
		t.Errorf("%v with %v", s.SpanRecord, s.blocks())
	}
	if err := r.relocate(t, first, second); !errors.Is(err, eggs.Conflict) {
		t.Errorf("with the old blocks named again: %v", err)
	}
}

// TestRestoredScratchIsNotErased: the repair has ended after the backup, so the blocks of its expired scratch file are
// the file's only ones.
func TestRestoredScratchIsNotErased(t *testing.T) {
	r := newRestoredShard(t)
	reply := r.do(t, &wire.Verb{Verb: &wire.Verb_CondemnSpan{CondemnSpan: &wire.CondemnSpan{File: r.scratch}}})
	if erase := reply.Results[0].GetSpanCondemned().Erase; len(erase) > 0 {
		t.Errorf("the collector is told to erase %v", erase)
	}
	r.span(t)
}

// TestEraseLeakedAwaitsSearch: `fsck --repair` erased moved blocks as leaked ones.
func TestEraseLeakedAwaitsSearch(t *testing.T) {
	r := newRestoredShard(t)
	for _, c := range []struct {
		step   *wire.RecordSearch
		erases bool
	}{
		{&wire.RecordSearch{Step: wire.RecordSearch_BEGIN}, false},
		{&wire.RecordSearch{Step: wire.RecordSearch_PASS, Disks: []uint64{8}}, false},
		{&wire.RecordSearch{Step: wire.RecordSearch_PASS, Disks: []uint64{8, 7}}, true},
		{&wire.RecordSearch{Step: wire.RecordSearch_REOPEN, Disks: []uint64{7}}, false},
		{&wire.RecordSearch{Step: wire.RecordSearch_PASS, Disks: []uint64{8, 7}, Unresolved: true, Round: 1}, false},
		{&wire.RecordSearch{Step: wire.RecordSearch_END}, true},
	} {
		r.record(t, c.step)
		a, err := r.s.EraseLeaked(t.Context(), &wire.EraseLeaked{Disks: []uint64{7}, Blocks: []uint64{r.moved[0].Block}})
		if erases := len(a.GetErase()) == 1; erases != c.erases || !erases && !errors.Is(err, eggs.Conflict) {
			t.Errorf("after %v: %v, %v", c.step, a, err)
		}
	}
}

// TestRestoredHolderIsLinked: the search skipped the spans that a version shared from a file under construction, as
// when the backup was made within the close(2) of a large changeable file.
func TestRestoredHolderIsLinked(t *testing.T) {
	r := newRestoredShard(t)
	r.record(t, &wire.RecordSearch{Step: wire.RecordSearch_BEGIN})
	a, err := r.s.Query(t.Context(), &wire.ShardQuery{
		Shard: uint32(r.shard), Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{File: r.holder, Own: true}},
	})
	if err != nil || len(a.GetGetSpans().GetSpans()) != 1 {
		t.Errorf("the holder's spans: %v, %v", a, err)
	}
	r.span(t)
}
