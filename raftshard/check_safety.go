package raftshard

import (
	"bytes"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/safety"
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

// safetyIndex checks the records of files, the totals and the lists against the spans.
func (c *checker) safetyIndex() {
	want := map[string][]byte{}
	totals := map[safety.Risks][2]uint64{}
	for id, f := range c.files {
		rec := &RiskRecord{Spans: f.risks[:], Counted: f.file.GetSize()}
		if rec.union() == 0 {
			continue
		}
		want[string(key1(tableRisks, id))] = encode(rec)
		is := rec.contribution()
		totals[is.risks] = [2]uint64{totals[is.risks][0] + 1, totals[is.risks][1] + is.size}
		for class, risk := range listedRisks {
			if is.risks&risk != 0 {
				want[string(unsafeKey(class, id))] = nil
			}
		}
	}
	delete(totals, 0)
	for risks, t := range totals {
		want[string([]byte{tableRiskTotal, byte(risks)})] = key2(0, t[0], t[1])[1:]
	}
	for _, table := range []byte{tableRisks, tableRiskTotal, tableUnsafe} {
		c.scan(table, func(k, v []byte) {
			if w, ok := want[string(k)]; !ok || !bytes.Equal(v, w) {
				c.fault(safetyInvariant, "key %x of the safety index does not agree with the spans", k)
			}
			delete(want, string(k))
		})
	}
	for k := range want {
		c.fault(safetyInvariant, "key %x is missing from the safety index", k)
	}
}
