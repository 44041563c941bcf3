package spool

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

// pieces are the ranges of a file whose bytes the cluster has in other files. They are in order and disjoint.
type pieces []share.Piece

// within returns the parts of the pieces that are in a set of bytes.
func (all pieces) within(set ranges) (parts pieces) {
	for _, p := range all {
		first := sort.Search(len(set), func(i int) bool { return set[i].to > p.Offset })
		for _, r := range set[first:] {
			if r.from >= p.End() {
				break
			}
			part := p
			part.Offset = max(p.Offset, r.from)
			part.Size = min(p.End(), r.to) - part.Offset
			part.At += part.Offset - p.Offset
			if part.Size > 0 {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// without returns the parts of the pieces that are not in a set of bytes.
func (all pieces) without(set ranges) pieces {
	var rest ranges
	from := int64(0)
	for _, r := range set {
		rest = append(rest, interval{from, r.from})
		from = r.to
	}
	return all.within(append(rest, interval{from, math.MaxInt64}))
}

// with adds pieces, which replace what they overlap.
func (all pieces) with(top pieces) pieces {
	if len(top) == 0 {
		return all
	}
	var covered ranges
	for _, p := range top {
		covered = covered.with(interval{p.Offset, p.End()})
	}
	all = append(all.without(covered), top...)
	slices.SortFunc(all, func(a, b share.Piece) int { return cmp.Compare(a.Offset, b.Offset) })
	return all
}

// pieces returns what a file in dir may share of the overlay's content. It ends uploads that are too old.
func (o *overlay) pieces(dir eggs.InodeID) pieces { return o.piecesExcept(dir, o.changed()) }

// piecesExcept is pieces for a caller that knows in which bytes the overlay differs from its base.
func (o *overlay) piecesExcept(dir eggs.InodeID, changed ranges) (all pieces) {
	o.ahead.expire()
	if o.sharesUnderlying(dir) {
		all = pieces{{Size: o.baseLen, From: *o.underlying(), Fresh: o.freshBase}}
	}
	if m := o.merged; m != nil {
		all = all.within(ranges{{0, m.theirSize}}).without(m.written).with(m.ownPieces(dir))
	}
	return all.within(ranges{{0, o.baseLen}}).without(changed).with(o.ahead.pieces)
}

// changed returns the bytes in which the overlay may differ from its base.
func (o *overlay) changed() (changed ranges) {
	blocks := blocksIn(o.baseLen)
	for b := o.nextSpilled(0, blocks); b < blocks && o.changesBase; b = o.nextSpilled(b+1, blocks) {
		changed = changed.with(interval{b * blockSize, (b + 1) * blockSize})
	}
	for _, p := range o.punched {
		changed = changed.with(interval{p.from * blockSize, p.to * blockSize})
	}
	return changed
}

// ownPieces returns the replayed changes that have been uploaded.
func (m *merged) ownPieces(dir eggs.InodeID) pieces {
	if m.mine.over == nil {
		return nil
	}
	mine := m.mine.over.pieces(dir)
	for i := range mine {
		mine[i].Fresh = true
	}
	all := mine.within(m.written)
	for _, p := range mine.within(ranges{{m.tailFrom, m.tailFrom + m.size - m.tailAt}}) {
		p.Offset += m.tailAt - m.tailFrom
		all = append(all, p)
	}
	return all
}
