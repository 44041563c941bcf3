package share

import (
	"slices"
	"sort"

	"eggsfs/eggs"
)

// Piece is a range of a new version whose bytes another file has.
type Piece struct {
	Range
	From  Provider
	At    int64 // the offset in From
	Fresh bool  // it was uploaded for this version
}

// PiecePlan is a Plan with several sources.
type PiecePlan struct {
	Plan
	pieces  []Piece
	sources map[eggs.InodeID]sourceExtents
}

// sourceExtents is what can be shared of one file, at its own offsets. The zero value is that of an unusable file.
type sourceExtents struct {
	source  *Source
	extents []Extent
}

// PlanPieces plans a version of size bytes for w. The pieces are in order and disjoint. It ignores a source that has
// failed, is gone or is in another shard: the caller may still have its bytes.
func PlanPieces(w Writer, pieces []Piece, size int64) (*PiecePlan, error) {
	return planPieces(w, Longest(pieces, maxParts), size, plan)
}

// PlanSeries is PlanPieces for a file whose next versions will change the same many places, or the bytes after them.
func PlanSeries(w Writer, pieces []Piece, size int64) (*PiecePlan, error) {
	return planPieces(w, seriesRanges(pieces), size, planSeries)
}

func planPieces(w Writer, pieces []Piece, size int64, plan func([]Extent, []Range, int64) Plan) (*PiecePlan, error) {
	p := &PiecePlan{pieces: pieces, sources: map[eggs.InodeID]sourceExtents{}}
	var extents []Extent
	var unchanged []Range
	for _, piece := range p.pieces {
		s, known := p.sources[piece.From.ID()]
		if !known {
			var err error
			if s, err = p.find(w, piece.From); err != nil {
				return nil, err
			}
			p.sources[piece.From.ID()] = s
		}
		if s.source != nil {
			extents = append(extents, s.within(piece)...)
			unchanged = append(unchanged, piece.Range)
		}
	}
	if slices.ContainsFunc(p.pieces, func(x Piece) bool { return x.Fresh }) { // mergeTail would send it again
		p.Cuts = cutsOf(extents, unchanged)
		p.Extents = limitParts(dropSparseHolders(extents, size, smallRest(size)), size, maxParts)
	} else {
		p.Plan = plan(extents, unchanged, size)
	}
	return p, nil
}

// find asks for the extents in all pieces of one file.
func (p *PiecePlan) find(w Writer, from Provider) (sourceExtents, error) {
	id := from.ID()
	if id.Shard() != w.ID().Shard() {
		return sourceExtents{}, nil
	}
	src, err := from.Source()
	if err != nil {
		return sourceExtents{}, nil // what is still readable of a failed stream is sent
	}
	var ranges []Range
	for _, piece := range p.pieces {
		if piece.From.ID() == id {
			ranges = append(ranges, Range{piece.At, piece.Size})
		}
	}
	extents, err := w.Extents(src, ranges)
	if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.Permission || k == eggs.Expired {
		return sourceExtents{}, nil
	}
	return sourceExtents{src, extents}, err
}

// within returns the extents of a piece, at their offsets in the new version.
func (s sourceExtents) within(p Piece) (all []Extent) {
	first := sort.Search(len(s.extents), func(i int) bool { return s.extents[i].Offset >= p.At })
	for _, x := range s.extents[first:] {
		if x.End() > p.At+p.Size {
			break
		}
		x.holeBytes = s.source.holeBytesIn(x.Range)
		x.Offset += p.Offset - p.At
		all = append(all, x)
	}
	return all
}

// InSource returns the arguments of Writer.Share for one of the plan's extents.
func (p *PiecePlan) InSource(x Extent) (*Source, Extent) {
	piece := p.pieces[sort.Search(len(p.pieces), func(i int) bool { return p.pieces[i].End() > x.Offset })]
	x.Offset += piece.At - piece.Offset
	return p.sources[piece.From.ID()].source, x
}
