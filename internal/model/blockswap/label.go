package blockswap

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

const labelBytes = 16

// Label says which part of which span a block is. Blocks of one size with equal labels have the same bytes.
type Label struct {
	Origin   uint64 // names the span for its whole life: see wire.Span
	Parity   eggs.Parity
	Stripes  uint8
	Class    uint8 // the storage class that the span requires
	Position uint8
}

// LabelOf returns the label of a span's blocks in a layout, without class and position.
func LabelOf(origin uint64, l erasure.Layout) Label {
	return Label{Origin: origin, Parity: l.Parity, Stripes: l.Stripes}
}

// Bytes returns the label as a disk stores it.
func (l Label) Bytes() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, labelBytes), l.Origin)
	return append(b, l.Parity.D, l.Parity.P, l.Stripes, l.Class, l.Position, 0, 0, 0)
}

// ParseLabel is the inverse of Label.Bytes. It reports false for bytes that describe no block.
func ParseLabel(b []byte) (Label, bool) {
	if len(b) != labelBytes {
		return Label{}, false
	}
	l := Label{binary.BigEndian.Uint64(b), eggs.Parity{D: b[8], P: b[9]}, b[10], b[11], b[12]}
	return l, l.Origin != 0 && l.Parity.D > 0 && l.Stripes > 0 && int(l.Position) < l.Parity.Blocks()
}

// addLabels asks for a label in the certificate of each new block.
func (s *Swap) addLabels() {
	l := s.Label
	l.Class = uint8(s.Scratch.Class)
	for i := range s.Scratch.BlockCrcs {
		if l.Position = uint8(i); s.at != nil {
			l.Position = uint8(s.at[i])
		}
		s.Scratch.Labels = append(s.Scratch.Labels, l.Bytes())
	}
}
