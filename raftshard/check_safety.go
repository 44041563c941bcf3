package raftshard

import (
	"bytes"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
)

// safetyInvariant is the number of the invariant that the safety index agrees with the spans.
const safetyInvariant = 50

// spanRisks checks how a span is classified, and counts its risks for its file.
func (c *checker) spanRisks(k []byte, f *checkedFile, s *span) {
	id, offset, stored := eggs.InodeID(u64(k[1:])), u64(k[9:]), safety.Risks(s.SpanRecord.Risks)
	for bit := range f.risks {
		f.risks[bit] += uint64(stored >> bit & 1)
	}
	if slices.ContainsFunc(s.SpanRecord.Damaged, func(b uint64) bool { return !s.has(b) }) {
		c.fault(safetyInvariant, "file %v at %d: a block that it does not have is marked as damaged", id, offset)
	}
	assessed := c.unassessed == nil || bytes.Compare(k, c.unassessed) < 0
	if c.shapes.span(id, offset, s, assessed); !assessed {
		return
	}
	if want := s.risks(c.nodeOf); stored != want {
		c.fault(safetyInvariant, "file %v at %d is counted with risks %b and has %b", id, offset, stored, want)
	}
}

func (c *checker) nodeOf(disk uint64) eggs.NodeID {
	node, ok := c.nodes[disk]
	if !ok {
		node, _ = recordedNode(c.r, disk)
		c.nodes[disk] = node
	}
	return node
}

// safetyChecker checks the records of files, the totals and the lists against the spans.
type safetyChecker struct {
	c       *checker
	records *indexMerge
	lists   [len(listedRisks)]*indexMerge
	totals  map[safety.Risks][2]uint64
}

func (c *checker) safetyIndex() *safetyChecker {
	x := &safetyChecker{c: c, totals: map[safety.Risks][2]uint64{}}
	x.records = x.merge([]byte{tableRisks}, []byte{tableRisks + 1})
	lo := []byte{tableUnsafe} // the ranges cover the whole table, also keys of no class
	for class := range x.lists {
		hi := []byte{tableUnsafe, byte(class + 1)}
		if class == len(x.lists)-1 {
			hi = []byte{tableUnsafe + 1}
		}
		x.lists[class], lo = x.merge(lo, hi), hi
	}
	return x
}

func (x *safetyChecker) merge(lo, hi []byte) *indexMerge {
	return &indexMerge{
		Cursor: statestore.NewCursor(x.c.ctx, x.c.r, lo, hi),
		wrong: func(k []byte) {
			x.c.fault(safetyInvariant, "key %x of the safety index does not agree with the spans", k)
		},
		missing: func(k []byte) { x.c.fault(safetyInvariant, "key %x is missing from the safety index", k) },
	}
}

// file must be called in the order of the ids.
func (x *safetyChecker) file(id eggs.InodeID, f *checkedFile) {
	rec := &RiskRecord{Spans: f.risks[:]}
	if rec.union() == 0 {
		return
	}
	rec.cover(x.c.r, id, coverageOf(f.file, f.transient))
	x.records.expect(key1(tableRisks, id), encode(rec))
	is := rec.contribution()
	x.totals[is.risks] = [2]uint64{x.totals[is.risks][0] + 1, x.totals[is.risks][1] + is.size}
	for class, risk := range listedRisks {
		if is.risks&risk != 0 {
			x.lists[class].expect(unsafeKey(class, id), nil)
		}
	}
}

func (x *safetyChecker) finish() {
	x.records.finish()
	for _, list := range x.lists {
		list.finish()
	}
	delete(x.totals, 0)
	totals := x.merge([]byte{tableRiskTotal}, []byte{tableRiskTotal + 1})
	for _, risks := range slices.Sorted(maps.Keys(x.totals)) {
		t := x.totals[risks]
		totals.expect([]byte{tableRiskTotal, byte(risks)}, key2(0, t[0], t[1])[1:])
	}
	totals.finish()
}
