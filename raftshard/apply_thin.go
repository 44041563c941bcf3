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

// markThin marks the snapshot edge of the version that a link has just followed. Of such versions the collector keeps
// one a minute, or one an hour if they are interim. Only a truncation keeps its actor.
func (a *apply) markThin(p *dirEntry, old, next *EdgeRecord, v *wire.LinkFile) {
	if !a.follows(old, v) {
		return
	}
	s := snapshotOf(old, true)
	s.Thin = true
	if a.version() >= wire.WritebackVersion && (v.Truncates || next.Size < old.Size) {
		s.Actor = a.actor()
	} else {
		s.Interim = old.Interim && v.Continues && a.now-eggs.Time(old.Time) < maxInterimLife
	}
	a.tx.Set(snapshotKey(p.dir, p.hash, p.name, eggs.Time(old.Time)), encode(s))
}
