package wire

import (
	"time"

	"eggsfs/eggs"
)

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
