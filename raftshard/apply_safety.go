package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// maxAssess is the number of spans that one AssessSpans classifies. They take about 10 ms, in which the shard applies
// nothing else.
const maxAssess = 512

// countsSafety reports whether the safety index is kept. The state's version decides and not the entry's, because a
// leader that has not learned of an upgrade yet still writes entries of the previous version.
func (a *apply) countsSafety() bool { return a.version() >= wire.SafetyVersion }

// storeSpan writes a span's record and classifies it. Every write of a span goes through it.
func (a *apply) storeSpan(id eggs.InodeID, offset uint64, s *span) {
	if a.countsSafety() {
		s.SpanRecord.Damaged = slices.DeleteFunc(s.SpanRecord.Damaged, func(b uint64) bool { return !s.has(b) })
		risks, shape := a.classify(s)
		a.setRisks(id, s, risks)
		setShape(a.tx, id, offset, s, shape)
	}
	a.tx.Set(key2(tableSpan, id, offset), s.encode())
}

func (s *span) has(block uint64) bool {
	return slices.ContainsFunc(s.blocks(), func(b *wire.Block) bool { return b.Id == block })
}

// provisional reports whether the span's parity may be the default of a small cluster.
func (s *span) provisional() bool {
	return len(s.locations) > 0 && safety.IsProvisional(s.parity(), s.wanted(), s.SpanRecord.Deliberate)
}

func (s *span) parity() eggs.Parity {
	return eggs.Parity{D: uint8(s.locations[0].D), P: uint8(s.locations[0].P)}
}

func (s *span) wanted() eggs.Parity {
	return eggs.Parity{D: uint8(s.SpanRecord.WantD), P: uint8(s.SpanRecord.WantP)}
}

// describe returns a span of blocks as package safety takes it. Only the missing disks of outage are used.
func (s *span) describe(nodeOf func(disk uint64) eggs.NodeID, outage safety.Topology) safety.Span {
	d := safety.Span{Parity: s.parity(), Want: s.wanted(), Provisional: s.provisional()}
	for _, b := range s.locations[0].Blocks {
		d.Blocks = append(d.Blocks, safety.Block{
			Node: nodeOf(b.Disk), State: outage.State(eggs.DiskID(b.Disk), slices.Contains(s.SpanRecord.Damaged, b.Id)),
		})
	}
	return d
}

func (s *span) risks(nodeOf func(disk uint64) eggs.NodeID) safety.Risks {
	if len(s.locations) == 0 {
		return 0
	}
	return s.describe(nodeOf, safety.Topology{}).Risks()
}

// recordedNode returns a disk's node as the shard has recorded it.
func recordedNode(r statestore.Reader, disk uint64) (node eggs.NodeID, ok bool) {
	p, ok := recordedPlace(r, disk)
	return p.Node, ok
}

// classify returns a span's risks and shape. An unknown disk is recorded without a node, so that a leader that knows it
// notices.
func (a *apply) classify(s *span) (safety.Risks, safety.Shape) {
	places := make([]safety.Place, 0, 2*eggs.MaxParity)
	risks := s.risks(func(disk uint64) eggs.NodeID { // called once for each block
		p, ok := recordedPlace(a.tx, disk)
		if !ok {
			a.tx.Set(key1(tableDiskNode, disk), nil)
			a.m.placesChanged.Store(int64(a.first))
		}
		places = append(places, p)
		return p.Node
	})
	if a.version() < wire.LargeClusterVersion {
		return risks, 0
	}
	return risks, s.shape(places)
}

// recordNodes stores the nodes and failure domains that the leader put into the entry. If a disk with blocks has a new
// one, all spans are to be classified again.
func (a *apply) recordNodes() {
	if !a.countsSafety() {
		return
	}
	for i, disk := range a.entry.Disks[:min(len(a.entry.Disks), len(a.entry.Nodes))] {
		was, _ := recordedPlace(a.tx, disk)
		is := safety.Place{Node: eggs.NodeID(a.entry.Nodes[i])}
		if a.entry.Version < wire.LargeClusterVersion {
			is.Domain = was.Domain
		} else if i < len(a.entry.Domains) {
			is.Domain = a.entry.Domains[i]
		}
		if is.Node == 0 || is == was {
			continue
		}
		a.tx.Set(key1(tableDiskNode, disk), encodePlace(is))
		a.m.placesChanged.Store(int64(a.first))
		if hasKeys(a.tx, tableDisk, eggs.InodeID(disk)) {
			a.tx.Delete([]byte{tableAssessed})
		}
	}
	if a.state.blocks == 0 { // there is nothing to classify
		a.tx.Set([]byte{tableAssessed}, nil)
	}
}

// unassessed returns the key of the first span that may be classified wrongly, nil if there is none.
func unassessed(r statestore.Reader) []byte {
	v, ok := r.Get([]byte{tableAssessed})
	if ok && len(v) == 0 {
		return nil
	}
	return append([]byte{tableSpan}, v...)
}

// assessSpans classifies the next spans.
func (a *apply) assessSpans(v *wire.AssessSpans) (*wire.Result, error) {
	a.recordNodes()
	from := unassessed(a.tx)
	if from == nil {
		return nil, nil
	}
	limit := min(listLimit(v.Limit), maxAssess)
	var keys [][]byte
	a.tx.Scan(from, []byte{tableSpan + 1}, false, func(k, _ []byte) bool {
		keys = append(keys, slices.Clone(k))
		return len(keys) <= limit
	})
	var next []byte
	if len(keys) > limit {
		keys, next = keys[:limit], keys[limit][1:]
	}
	for _, k := range keys {
		id, offset := eggs.InodeID(u64(k[1:])), u64(k[9:])
		s, ok := spanRecord(a.tx, id, offset)
		if !ok {
			continue
		}
		if risks, shape := a.classify(s); uint32(risks) != s.SpanRecord.Risks || uint32(shape) != s.SpanRecord.Shape {
			a.storeSpan(id, offset, s)
		}
	}
	a.tx.Set([]byte{tableAssessed}, next)
	return nil, nil
}

// markDamaged records which blocks of a linked file's span are damaged.
func (a *apply) markDamaged(v *wire.MarkDamaged) (*wire.Result, error) {
	file, offset, s, err := a.coveredSpan(v.File, v.Offset)
	if err != nil {
		return nil, err
	}
	marks := slices.DeleteFunc(s.SpanRecord.Damaged, func(b uint64) bool { return slices.Contains(v.Intact, b) })
	s.SpanRecord.Damaged = slices.Compact(slices.Sorted(slices.Values(append(marks, v.Damaged...))))
	a.storeSpan(file, offset, s)
	return nil, nil
}
