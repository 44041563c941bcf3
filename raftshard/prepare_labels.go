package raftshard

import (
	"slices"
	"strconv"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/blockswap"
	"eggsfs/wire"
)

// Commands of releases before protocol 13 replace blocks without asking for labels, and a restore would not find those.
// They name their scratch file after the file. So the leader looks for the span that the new blocks fit, and adds the
// labels itself. If several spans fit and it chooses the wrong one, the swap is refused: see checkOrigin.

// inferLabels adds labels to a request for the blocks of such a scratch file.
func (p *preparation) inferLabels(v *wire.InitiateSpan) {
	if p.guarded || p.entry.Version < wire.LabelVersion || v == nil || len(v.Labels) > 0 || checkSpan(0, v) != nil {
		return
	}
	name := p.constructedName
	if v.Replace { // another attempt, on other disks
		t, _ := p.lastSpan(eggs.InodeID(v.File))
		name = t.GetName()
	}
	hex, ok := strings.CutPrefix(name, blockswap.ScratchPrefix)
	id, err := strconv.ParseUint(hex, 16, 64)
	if !ok || err != nil {
		return
	}
	view, err := p.fresh()
	if err != nil {
		p.err = err
		return
	}
	defer view.Close()
	f, ok := load[FileRecord](view, key1(tableFile, id))
	if !ok {
		return
	}
	extents := []extent{{holder: eggs.InodeID(id), size: f.Size}}
	if f.Extents > 0 {
		extents = extentsIn(view, eggs.InodeID(id), f, 0, f.Size)
	}
	certain := false
	for _, x := range extents {
		lo, hi := key2(tableSpan, x.holder, x.offset), key2(tableSpan, x.holder, x.offset+x.size)
		view.Scan(lo, hi, false, func(_, value []byte) bool {
			rec := &SpanRecord{}
			if rec.UnmarshalVT(value) != nil {
				return true
			}
			if s, ok := decodeSpan(rec); ok && len(s.locations) > 0 && !certain {
				var labels [][]byte
				if labels, certain = p.labelsFor(s, v); certain || v.Labels == nil {
					v.Labels = labels
				}
			}
			return !certain
		})
	}
}

// labelsFor returns the labels of the requested blocks if they could replace those of a span, and otherwise nil. due
// means that the span needs them, so that no later one is a better choice.
func (p *preparation) labelsFor(s *span, v *wire.InitiateSpan) (labels [][]byte, due bool) {
	l := s.locations[0]
	label := blockswap.Label{Origin: s.origin(), Parity: s.parity(), Stripes: uint8(l.Stripes), Class: uint8(v.Class)}
	if at := replacedPositions(l, v); at != nil {
		for _, i := range at {
			b := l.Blocks[i]
			label.Position = uint8(i)
			labels = append(labels, label.Bytes())
			due = due || slices.Contains(s.SpanRecord.Damaged, b.Id) || !p.writable(eggs.DiskID(b.Disk))
		}
		return labels, due
	}
	if len(v.Apart) > 0 || s.SpanRecord.Size != v.Size || s.SpanRecord.Crc != v.Crc {
		return nil, false
	}
	label.Parity, label.Stripes = eggs.Parity{D: uint8(v.D), P: uint8(v.P)}, uint8(v.Stripes)
	for i := range v.BlockCrcs {
		label.Position = uint8(i)
		labels = append(labels, label.Bytes())
	}
	return labels, !sameSpan(s, v)
}

// replacedPositions returns the positions of a location whose blocks a request of blockswap.Positions copies, or nil.
func replacedPositions(l *wire.Location, v *wire.InitiateSpan) (at []int) {
	if v.P != 0 || v.Stripes != 1 || v.CellSize != blockSize(l) || len(v.Apart)+int(v.D) != len(l.Blocks) {
		return nil
	}
	for i, b := range l.Blocks {
		if !slices.Contains(v.Apart, b.Disk) {
			at = append(at, i)
		}
	}
	at = at[max(len(at)-int(v.D), 0):] // large blocks are swapped in parts, and the earlier parts have moved
	if !slices.EqualFunc(at, v.BlockCrcs, func(i int, crc uint32) bool { return l.Blocks[i].Crc == crc }) {
		return nil
	}
	return at
}
