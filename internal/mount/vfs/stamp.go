package vfs

import (
	"time"

	"eggsfs/eggs"
)

// minStampDelay is how long after the last write a close or an fsync(2) changes the modification time. git records the
// time that fstat(2) shows just before its close, and reads a file again if that has changed.
const minStampDelay = 50 * time.Millisecond

// arriving returns the caller of a close or an fsync(2) that begins now. The calls of an NFS server get no time, since
// its clients take a new one for a change by someone else.
func (fs *FS) arriving(c Caller) Caller {
	if !fs.nodes.Stable {
		c.arrived = eggs.TimeOf(time.Now())
	}
	return c
}

// stamp dates the content from the call that publishes it, unless a program has set its time. Whatever was built from
// the previous version until now must be older, or make(1) would never notice the change. io is held.
func (f *file) stamp(c Caller) {
	f.meta.Lock()
	defer f.meta.Unlock()
	isSetByProgram := f.writtenAt == 0 || f.attr.Mtime != f.writtenAt
	if isSetByProgram || c.arrived < f.writtenAt+eggs.Time(minStampDelay) {
		return
	}
	if f.attr.Ctime == f.attr.Mtime { // otherwise attributes were set, which rebase tells by the difference
		f.attr.Ctime = c.arrived
	}
	f.attr.Mtime, f.writtenAt = c.arrived, c.arrived
}
