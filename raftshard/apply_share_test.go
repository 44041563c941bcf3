package raftshard

import (
	"bytes"
	"context"
	"hash/crc32"
	"maps"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func textVerb(offset uint64, text string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{
		Offset: offset, Data: []byte(text), Crc: crc32.Checksum([]byte(text), castagnoli),
	}}}
}

func shareVerb(offset, source, from, size uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_ShareSpans{ShareSpans: &wire.ShareSpans{
		Offset: offset, Source: source, SourceOffset: from, Size: size,
	}}}
}

// compose links a file that the verbs have filled.
func (b *bench) compose(t *testing.T, name string, verbs ...*wire.Verb) uint64 {
	link := &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: uint64(eggs.Root), Name: name}}}
	return b.do(t, slices.Concat([]*wire.Verb{constructVerb}, verbs, []*wire.Verb{link})...).Results[0].GetConstructed().Id
}

// text returns the spans of one answer, each in brackets.
func (b *bench) text(id, offset, length uint64) (text string, err error) {
	ans, err := b.s.Query(context.Background(), &wire.ShardQuery{
		Shard: uint32(b.shard), Confinement: b.confinement,
		Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{File: id, Offset: offset, Length: length}},
	})
	for _, s := range ans.GetGetSpans().GetSpans() {
		text += "[" + string(s.Inline) + "]"
	}
	if err == nil {
		err = ans.Error.AsError()
	}
	return text, err
}

// destroy removes a name and its snapshot edge.
func (b *bench) destroy(t *testing.T, name string) {
	root := uint64(eggs.Root)
	e, err := b.s.Query(t.Context(), &wire.ShardQuery{
		Shard: uint32(b.shard), Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: root, Name: name}},
	})
	if err != nil {
		t.Fatal(err)
	}
	b.do(t, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: root, Name: name}}},
		&wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
			Dir: root, Name: name, Time: e.GetLookup().Time, Target: e.GetLookup().Target, Owned: true,
		}}})
}

// sharingShard has three versions of a file. The first two are deleted, and kept for the third.
func sharingShard(t *testing.T) (b *bench, first, second, third uint64) {
	b = newBench(t)
	first = b.compose(t, "1", textVerb(0, "aa"), textVerb(2, "bb"), textVerb(4, "cc"))
	second = b.compose(t, "2", textVerb(0, "x"), shareVerb(1, first, 2, 2), shareVerb(3, first, 4, 2), textVerb(5, "y"))
	third = b.compose(t, "3", shareVerb(0, second, 0, 3), textVerb(3, "z"), shareVerb(4, second, 5, 1))
	b.destroy(t, "1")
	b.destroy(t, "2")
	return b, first, second, third
}

// TestSharedSpans: readers get the spans of the holders, and never an answer with a gap.
func TestSharedSpans(t *testing.T) {
	b, _, second, third := sharingShard(t)
	for _, c := range []struct {
		file, offset, length uint64
		want                 string
		kind                 eggs.Kind
	}{
		{third, 0, 0, "[x][bb][z][y]", 0},
		{third, 2, 2, "[bb][z]", 0},
		{third, 5, 0, "", 0},
		{second, 0, 0, "[x]", 0},
		{second, 1, 0, "[y]", 0},
		{second, 1, 5, "", eggs.NotExist},
	} {
		if got, err := b.text(c.file, c.offset, c.length); got != c.want || eggs.KindOf(err) != c.kind {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

func TestShareSpansRefuses(t *testing.T) {
	b, first, _, third := sharingShard(t)
	open := b.do(t, constructVerb, textVerb(0, "o")).Results[0].GetConstructed().Id
	for name, c := range map[string]struct {
		verb *wire.Verb
		want eggs.Kind
	}{
		"a start within a span": {shareVerb(0, third, 2, 2), eggs.Invalid},
		"an end within a span":  {shareVerb(0, third, 0, 2), eggs.Invalid},
		"beyond the end":        {shareVerb(0, third, 4, 2), eggs.Invalid},
		"an overflow":           {shareVerb(0, third, 1, 1<<64-1), eggs.Invalid},
		"not at the end":        {shareVerb(1, third, 0, 1), eggs.Conflict},
		"a deleted source":      {shareVerb(0, first, 2, 2), eggs.NotExist},
		"no cookie":             {shareVerb(0, open, 0, 1), eggs.Permission},
	} {
		r, err := b.s.Do(t.Context(), b.request(constructVerb, c.verb))
		if err != nil || eggs.KindOf(r.Error.AsError()) != c.want {
			t.Errorf("%s: %v, %v; want %v", name, r.GetError(), err, c.want)
		}
	}
}

// TestCheckFindsWrongReferences plants errors in extents and reference counts.
func TestCheckFindsWrongReferences(t *testing.T) {
	b, first, second, third := sharingShard(t)
	intact := stored{}
	view := b.g.mem.View()
	defer view.Close()
	view.Scan(nil, nil, false, func(k, v []byte) bool {
		intact[string(k)] = bytes.Clone(v)
		return true
	})
	if faults := Check(intact, b.shard); len(faults) > 0 {
		t.Fatal(faults)
	}
	file := func(id uint64, f func(*FileRecord)) func(stored) {
		return func(s stored) { change(s, key1(tableFile, id), f) }
	}
	middle := key2(tableExtent, third, uint64(1))
	extent := func(f func(*ExtentRecord)) func(stored) { return func(s stored) { change(s, middle, f) } }
	for name, plant := range map[string]func(stored){
		"a count too low":         file(second, func(f *FileRecord) { f.References-- }),
		"a count too high":        file(first, func(f *FileRecord) { f.References++ }),
		"a nameless file in use":  file(third, func(f *FileRecord) { f.Nameless = true }),
		"a wrong extent count":    file(third, func(f *FileRecord) { f.Extents++ }),
		"a lost extent":           func(s stored) { delete(s, string(middle)) },
		"a lost holder":           func(s stored) { delete(s, string(key1(tableFile, first))) },
		"an extent within a span": extent(func(x *ExtentRecord) { x.Offset++ }),
		"an extent of an extent":  extent(func(x *ExtentRecord) { x.Holder, x.Offset = second, 1 }),
	} {
		s := maps.Clone(intact)
		plant(s)
		faults := Check(s, b.shard)
		if !slices.ContainsFunc(faults, func(f *wire.Fault) bool { return f.Invariant == sharingInvariant }) {
			t.Errorf("%s: %v", name, faults)
		}
	}
}
