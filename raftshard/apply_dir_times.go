package raftshard

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Write-behind shows programs a directory's new times before the change is committed. tar(1) and others take a later
// difference for another change, so the shard keeps those times. DirectoryRecord.Ctime remains the time of the last
// commit, which bounds the times of the edges.

// visibleCtime returns the ctime that queries return. It never decreases.
func (d *DirectoryRecord) visibleCtime() int64 { return cmp.Or(d.ReportedCtime, d.Ctime) }

// setCtime records a change that was committed at t, and has not been reported before.
func (d *DirectoryRecord) setCtime(t eggs.Time) { d.Ctime, d.ReportedCtime = int64(t), 0 }

// entriesChanged records a change of entries that was committed at t. reported is the result of reportedDirTime. The
// changes of a batch are committed in any order, so the times of a later one stay.
func (d *DirectoryRecord) entriesChanged(t eggs.Time, reported int64) {
	last := d.visibleCtime()
	d.setCtime(t)
	switch {
	case reported == 0:
		d.Mtime = int64(t)
	case reported > last:
		d.Mtime, d.ReportedCtime = reported, reported
	default:
		d.ReportedCtime = last
	}
}

// attributesChanged is entriesChanged for a change of attributes. That always advances the ctime, by which caches order
// the versions of the attributes.
func (d *DirectoryRecord) attributesChanged(t eggs.Time, reported int64) {
	last := d.visibleCtime()
	if d.setCtime(t); reported > last {
		d.ReportedCtime = reported
	}
}

// reportedDirTime returns the time that a client has reported for a change of a directory, or 0 if the change gets
// the group's time.
func reportedDirTime(a *apply, t int64) int64 {
	if a.entry.Version < wire.DirTimesVersion || a.ctimeOf(t) != t {
		return 0
	}
	return t
}
