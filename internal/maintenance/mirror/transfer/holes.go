package transfer

import (
	"bytes"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/share"
	"eggsfs/wire"
)

// MinHole is the size in bytes of the shortest hole. A long hole is cut into spans according to each side's parity, and
// a shorter remainder is stored as zeros.
const MinHole = 4 << 20

// RecordedHoles returns the holes that a file's attributes have, without borders between them.
func RecordedHoles(file *client.Attr) (holes []share.Range) {
	for _, h := range file.Holes {
		holes = append(holes, share.Range(h))
	}
	return joinAdjacent(holes)
}

// findHoles sets a.holes. A file records only its longest holes, so the others are recognized by their spans.
func (a *assembly) findHoles(ctx context.Context) error {
	recorded := RecordedHoles(a.file.Source)
	if len(a.file.Source.Holes) < fileattr.MaxHoles {
		a.holes = recorded
		return nil
	}
	for s, err := range treesync.Spans(ctx, a.c.cfg.Source, a.file.Source) {
		if err != nil {
			return a.c.sourceError(ctx, a.file, 0, err)
		}
		r := share.Range{Offset: int64(s.Offset), Size: int64(s.Size)}
		holes := share.Clip(recorded, r)
		if len(holes) == 0 && hasChecksumsOfZeros(s) {
			if zeros, err := a.confirmZeros(ctx, s, r); err != nil {
				return err
			} else if zeros {
				holes = []share.Range{r}
			}
		}
		a.holes = append(a.holes, holes...)
	}
	a.holes = joinAdjacent(a.holes)
	return nil
}

// joinAdjacent merges ranges that follow each other without a gap.
func joinAdjacent(all []share.Range) (joined []share.Range) {
	for _, r := range all {
		if last := len(joined) - 1; last >= 0 && joined[last].End() == r.Offset {
			joined[last].Size += r.Size
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

func hasChecksumsOfZeros(s *wire.Span) bool {
	if s.Size < MinHole || len(s.Locations) == 0 || s.Crc != erasure.ZerosCRC(0, int64(s.Size)) {
		return false
	}
	l := s.Locations[0]
	zeros := erasure.ZerosCRC(0, int64(l.Stripes)*int64(l.CellSize))
	return !slices.ContainsFunc(l.Blocks, func(b *wire.Block) bool { return b.Crc != zeros })
}

// confirmZeros decides about a span that has the checksums of zeros. Records that end with their own CRC can have them
// too, and so can their copies and their XOR. Reed-Solomon parity does not preserve that, so only a span without such
// parity has to be read.
func (a *assembly) confirmZeros(ctx context.Context, s *wire.Span, r share.Range) (bool, error) {
	if l := s.Locations[0]; l.D >= 2 && l.P >= 2 {
		return true, nil
	}
	if len(share.Clip(a.unchanged, r)) > 0 { // it costs no transfer
		return false, nil
	}
	zeros := true
	reading := &assembly{c: a.c, file: a.file, at: r.Offset}
	reading.sink = func(p []byte) error {
		zeros = zeros && bytes.Count(p, []byte{0}) == len(p)
		reading.at += int64(len(p))
		return nil
	}
	for zeros && reading.at < r.End() {
		if err := reading.writeFromSource(ctx, r.End()); err != nil {
			return false, err
		}
	}
	return zeros, nil
}
