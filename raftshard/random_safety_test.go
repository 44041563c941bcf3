package raftshard

import (
	"bytes"
	"slices"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// topology puts the disks on three nodes, two of them in one failure domain.
func (w *randomShard) topology() safety.Topology {
	t := safety.Topology{Nodes: map[eggs.DiskID]eggs.NodeID{}, Domains: map[eggs.NodeID]uint64{2: 7, 3: 7}, Parity: 1}
	for disk := 1; disk < len(w.moved); disk++ {
		t.Nodes[eggs.DiskID(disk)] = eggs.NodeID(1 + (disk+int(w.moved[disk]))%3)
	}
	return t
}

func (w *randomShard) moveDisk() { w.moved[rapid.IntRange(1, 8).Draw(w.t, "moved disk")]++ }

// blockFile takes some steps towards a linked file with blocks, which other actions reach too seldom.
func (w *randomShard) blockFile() {
	w.construct()
	others := w.open[:len(w.open)-1]
	w.open = slices.Clone(w.open[len(others):])
	for range rapid.IntRange(1, 2).Draw(w.t, "spans") {
		w.initiate()
		w.certify()
	}
	w.link()
	w.open = append(others, w.open...)
}

func (w *randomShard) assess() {
	want := eggs.Other
	if w.version() < wire.SafetyVersion {
		want = eggs.Invalid
	}
	w.expect("assess", w.do(&wire.Verb{Verb: &wire.Verb_AssessSpans{AssessSpans: &wire.AssessSpans{Limit: 2}}}), want)
}

func (w *randomShard) coveredSpans(id uint64) *wire.Spans {
	q := &wire.GetSpans{File: id, Maintenance: true}
	return w.query(&wire.ShardQuery{Query: &wire.ShardQuery_GetSpans{GetSpans: q}}).GetGetSpans()
}

func (w *randomShard) spansOf(id uint64) []*wire.Span {
	return slices.DeleteFunc(w.coveredSpans(id).Spans, func(s *wire.Span) bool { return len(s.Locations) == 0 })
}

// hasLostSpan reports whether an open file has more damaged blocks in a span than parity. A join can bring those.
func (w *randomShard) hasLostSpan(id uint64) bool {
	isLost := func(s *wire.Span) bool { return len(s.Damaged) > int(s.Locations[0].P) }
	return slices.Contains(w.open, id) && slices.ContainsFunc(w.spansOf(id), isLost)
}

// mark marks a block as damaged, or as intact.
func (w *randomShard) mark() {
	files := slices.DeleteFunc(slices.Clone(w.linked), func(id uint64) bool { return len(w.spansOf(id)) == 0 })
	id, ok := pick(w, "file", files)
	if !ok || w.version() < wire.SafetyVersion {
		return
	}
	s, _ := pick(w, "span", w.spansOf(id))
	b, _ := pick(w, "block", s.Locations[0].Blocks)
	v := &wire.MarkDamaged{File: id, Offset: s.Offset, Damaged: []uint64{b.Id, 1}} // it has no block 1
	damaged := rapid.IntRange(0, 3).Draw(w.t, "damaged") > 0
	if !damaged {
		v.Damaged, v.Intact = nil, v.Damaged
	}
	w.expect("mark", w.do(&wire.Verb{Verb: &wire.Verb_MarkDamaged{MarkDamaged: v}}), eggs.Other)
	marked := slices.ContainsFunc(w.spansOf(id), func(s *wire.Span) bool { return slices.Contains(s.Damaged, b.Id) })
	if marked != damaged {
		w.t.Fatalf("block %x is marked: %v", b.Id, marked)
	}
}

// checkSafety compares the counts from the indexes with those of a scan of all files, for a random outage.
func (w *randomShard) checkSafety() {
	if w.version() < wire.SafetyVersion {
		return
	}
	t := w.topology()
	for disk := range eggs.DiskID(8) {
		switch rapid.IntRange(0, 5).Draw(w.t, "outage") {
		case 4:
			t.Down = append(t.Down, disk+1)
		case 5:
			t.Gone = append(t.Gone, disk+1)
		}
	}
	for w.s.CountSafety(nil).Assess {
		w.assess()
	}
	got := &wire.Safety{}
	for q, end := t.Query(2), false; !end; {
		page := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_CountSafety{CountSafety: q}}).GetCountSafety()
		safety.Add(got, page.Safety)
		q.After, end = page.Next, page.End
	}
	want := &wire.Safety{Shards: 1}
	list := &wire.ListFiles{Maintenance: true}
	all := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListFiles{ListFiles: list}}).GetListFiles()
	for _, id := range all.Ids {
		var classes safety.Classes
		for _, s := range w.spansOf(id) {
			l := s.Locations[0]
			span := safety.Span{
				Parity: eggs.Parity{D: uint8(l.D), P: uint8(l.P)}, Provisional: s.Provisional,
				Want: eggs.Parity{D: uint8(s.WantD), P: uint8(s.WantP)},
			}
			for _, b := range l.Blocks {
				disk := eggs.DiskID(b.Disk)
				span.Blocks = append(span.Blocks, safety.Block{
					Node: t.Nodes[disk], State: t.State(disk, slices.Contains(s.Damaged, b.Id)),
				})
			}
			classes = classes.With(span.Classes(t.Parity))
		}
		safety.Count(want, classes, 1, w.coveredSpans(id).Size)
	}
	if !bytes.Equal(encode(got), encode(want)) {
		w.t.Fatalf("the indexes count %v; a scan counts %v", got, want)
	}
}
