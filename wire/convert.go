package wire

import (
	"time"

	"eggsfs/eggs"
)

// SpanOf converts a span to its message.
func SpanOf(s *eggs.Span, state SpanState) *Span {
	w := &Span{
		Offset: uint64(s.Offset), Size: uint64(s.Size), Crc: s.CRC, Inline: s.Inline, State: state,
	}
	for i := range s.Locations {
		w.Locations = append(w.Locations, LocationOf(&s.Locations[i]))
	}
	return w
}

// LocationOf converts a location to its message.
func LocationOf(l *eggs.Location) *Location {
	w := &Location{
		D: uint32(l.Parity.D), P: uint32(l.Parity.P),
		Stripes: uint32(l.Stripes), CellSize: l.CellSize,
		StripeCrcs: l.StripeCRCs, Blocks: make([]*Block, len(l.Blocks)),
	}
	blocks := make([]Block, len(l.Blocks))
	for i, b := range l.Blocks {
		blocks[i].Disk, blocks[i].Id, blocks[i].Crc = uint64(b.Disk), uint64(b.ID), b.CRC
		w.Blocks[i] = &blocks[i]
	}
	return w
}

// SpanToEggs converts a span from its message, with which it shares slices. Numbers that do not fit their field
// become 255, which is over every limit. nil gives the zero Span.
func SpanToEggs(w *Span) eggs.Span {
	s := eggs.Span{
		Offset: int64(w.GetOffset()), Size: int64(w.GetSize()),
		CRC: w.GetCrc(), Inline: w.GetInline(),
	}
	for _, l := range w.GetLocations() {
		s.Locations = append(s.Locations, LocationToEggs(l))
	}
	return s
}

// LocationToEggs converts a location from its message, with which it shares StripeCRCs.
func LocationToEggs(w *Location) eggs.Location {
	l := eggs.Location{
		Parity:  eggs.Parity{D: narrow(w.GetD()), P: narrow(w.GetP())},
		Stripes: narrow(w.GetStripes()), CellSize: w.GetCellSize(),
		StripeCRCs: w.GetStripeCrcs(), Blocks: make([]eggs.BlockRef, len(w.GetBlocks())),
	}
	for i, b := range w.GetBlocks() {
		l.Blocks[i] = eggs.BlockRef{
			Disk: eggs.DiskID(b.GetDisk()), ID: eggs.BlockID(b.GetId()), CRC: b.GetCrc(),
		}
	}
	return l
}

// narrow converts a number to a byte. One that does not fit becomes 255, which is over every limit.
func narrow(v uint32) uint8 { return uint8(min(v, 255)) }

// PoliciesOf converts a whole set of policies to its message, with every tag set, except for the default of Versions.
func PoliciesOf(p eggs.Policies) *Policies {
	w := &Policies{
		Snapshot: &SnapshotPolicy{
			KeepForNs: int64(p.Snapshot.KeepFor), KeepVersions: p.Snapshot.KeepVersions,
		},
		Span:   &SpanPolicy{},
		Stripe: &StripePolicy{CellSize: p.Stripe.CellSize},
		Inline: &InlinePolicy{MaxSize: p.Inline.MaxSize},
		Files:  &FilesPolicy{Changeable: p.Files.Changeable},
	}
	if p.Versions.Deletable { // only operators may send this tag
		w.Versions = &VersionsPolicy{Deletable: true}
	}
	for _, c := range p.Span {
		w.Span.Classes = append(w.Span.Classes, &SpanClass{
			MaxSize: uint64(c.MaxSize), D: uint32(c.Parity.D), P: uint32(c.Parity.P),
			Class: uint32(c.Class),
		})
	}
	return w
}

// Over returns base with the tags that p has replaced by those of p.
func (x *Policies) Over(base eggs.Policies) eggs.Policies {
	if s := x.GetSnapshot(); s != nil {
		base.Snapshot = eggs.SnapshotPolicy{
			KeepFor: time.Duration(s.KeepForNs), KeepVersions: s.KeepVersions,
		}
	}
	if s := x.GetSpan(); s != nil {
		base.Span = nil
		for _, c := range s.Classes {
			base.Span = append(base.Span, eggs.SpanClass{
				MaxSize: int64(c.MaxSize),
				Parity:  eggs.Parity{D: narrow(c.D), P: narrow(c.P)}, Class: narrow(c.Class),
			})
		}
	}
	if s := x.GetStripe(); s != nil {
		base.Stripe = eggs.StripePolicy{CellSize: s.CellSize}
	}
	if s := x.GetInline(); s != nil {
		base.Inline = eggs.InlinePolicy{MaxSize: s.MaxSize}
	}
	if s := x.GetFiles(); s != nil {
		base.Files = eggs.FilesPolicy{Changeable: s.Changeable}
	}
	if s := x.GetVersions(); s != nil {
		base.Versions = eggs.VersionsPolicy{Deletable: s.Deletable}
	}
	return base
}

// ObjectLockOf converts an object lock to its message, which is nil for no lock.
func ObjectLockOf(l eggs.ObjectLock) *ObjectLock {
	if l == (eggs.ObjectLock{}) {
		return nil
	}
	return &ObjectLock{Until: int64(l.Until), Compliance: l.Compliance, LegalHold: l.LegalHold}
}

// AsObjectLock is the reverse of ObjectLockOf.
func (x *ObjectLock) AsObjectLock() eggs.ObjectLock {
	return eggs.ObjectLock{Until: eggs.Time(x.GetUntil()), Compliance: x.GetCompliance(), LegalHold: x.GetLegalHold()}
}
