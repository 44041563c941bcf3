package raftshard

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxInterimLife is after how long an interim version is retained like any other. Its writer may have died, and no
// other client may then have it removed early.
const maxInterimLife = eggs.Time(time.Hour)

// follows reports whether a link replaces the version from which its change began. One that was restored does not
// count: its content has lost the snapshot that kept it. Neither does one with an object lock.
func (a *apply) follows(old *EdgeRecord, v *wire.LinkFile) bool {
	return a.entry.Version >= wire.ChangeableVersion && old != nil && old.Target == v.Follows && !old.Restored &&
		old.ObjectLock == nil
}

// continuesOpen reports whether a link replaces a version of its own open(2). The exceptions are those of follows.
func (a *apply) continuesOpen(old *EdgeRecord, v *wire.LinkFile) bool {
	return v.SameOpen && a.version() >= wire.IntermediateVersion && old != nil && old.Target == v.Replaces &&
		!old.Restored && old.ObjectLock == nil
}

// markReplaced marks the snapshot edge of the version that a link has just replaced. Of thin versions the collector
// keeps one a minute, or one an hour if they are interim. They keep their actor only after a truncation.
func (a *apply) markReplaced(p *dirEntry, old, next *EdgeRecord, v *wire.LinkFile) {
	thin, intermediate := a.follows(old, v), a.continuesOpen(old, v)
	if !thin && !intermediate {
		return
	}
	s := snapshotOf(old, true)
	s.Thin, s.Intermediate = thin, intermediate
	truncates := a.version() >= wire.WritebackVersion && (v.Truncates || next.Size < old.Size)
	if truncates || !thin {
		s.Actor = a.actor()
	} else {
		s.Interim = old.Interim && v.Continues && a.now-eggs.Time(old.Time) < maxInterimLife
	}
	a.tx.Set(snapshotKey(p.dir, p.hash, p.name, eggs.Time(old.Time)), encode(s))
}
