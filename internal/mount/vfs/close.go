package vfs

import (
	"slices"
	"sync"
	"time"

	"eggsfs/internal/mount/procfs"
)

// Bounds of the wait for processes that are just starting a program.
const (
	// startTime is longer than a process takes to start a program on a busy machine. It delays the close of an empty
	// file only.
	startTime = 500 * time.Millisecond
	startTick = 2 * time.Millisecond
)

// flush is a close(2) of one descriptor.
func (f *file) flush(h *Handle, pid uint32) (err error) {
	f.io.Lock()
	defer f.io.Unlock()
	defer func() { f.reported = f.reported || err != nil && f.unclosed == 0 && !f.fs.outcome.begun.Load() }()
	for start := time.Now(); f.err == nil && f.state.unpublished(); {
		if c, wait := f.mode().inspectClose(h, pid, start); !wait {
			f.fs.log.Debug("close", "inode", f.node, "pid", pid, "state", f.state, "held", c.Held != procfs.Nobody,
				"crashed", c.By == procfs.ByCrashed, "executes", c.Held == procfs.Unknown)
			if c.Held == procfs.Unknown {
				return nil // the next close of another holder decides, or RELEASE
			}
			f.markLeft(h, pid, c.Held)
			return f.mode().onClose(h, c)
		}
		pause(&f.io)
	}
	if f.countClosed(h); f.err != nil && f.unclosed == 0 && !f.isChangeable() {
		f.hideIncomplete()
		f.releaseLease()
	}
	return f.err
}

// pause releases io for a moment, so that other processes can write or close the file.
func pause(io sync.Locker) {
	io.Unlock()
	time.Sleep(startTick)
	io.Lock()
}

// hideIncomplete takes the name from a write-once file that lacks a write, so that it is gone when close(2) returns.
// The last RELEASE, which comes later, keeps the content as an unfinished version. io is held.
func (f *file) hideIncomplete() {
	t := f.fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.linked && f.state.unpublished() {
		t.unlink(f)
		f.orphan = incomplete
	}
}

// markLeft notes the handles that a process has opened and closed, if its close of h leaves it no descriptor of the
// file. An earlier close could not tell, if the process held the file through another handle. io is held.
func (f *file) markLeft(h *Handle, pid uint32, held procfs.Holder) {
	if held == procfs.Itself {
		return
	}
	for _, other := range f.writable {
		if other.counted && other.closed.Load() != 0 && (other != h || held == procfs.Another) {
			other.left = other.left || f.fs.procs.SameProcess(other.opener, pid)
		}
	}
}

// inspect finds out who closes the file, and who still holds it. mapped: a mapping counts as a holder. io is held.
//
// Children inherit a program's open files. Whether a child that is just starting its program is meant to fill an empty
// file shows when it has started. close(2) waits for that, since the file must be there when it returns. It also waits
// when the search for holders was blocked by such a process.
func (f *file) inspect(h *Handle, pid uint32, start time.Time, mapped bool) (c procfs.CloseInfo, wait bool) {
	c = f.fs.procs.Inspect(procfs.Close{
		PID: pid, Opener: f.opener, Writers: f.writersNow(), Holders: f.holders, ForksAtOpen: f.forksAtOpen,
		Ino: f.ino(), Writes: h.mayWrite(), Mapped: mapped, Empty: f.body.Size() == 0, Torn: f.state == torn,
	})
	if c.Child != 0 && !slices.Contains(f.holders, c.Child) {
		f.holders = withProcess(f.fs.procs, f.holders, c.Child)
	}
	return c, c.Retry && time.Since(start) < startTime
}

// countClosed notes that a handle was closed, as far as FLUSH can tell. io is held.
func (f *file) countClosed(h *Handle) {
	if h.left = false; h.counted {
		h.counted = false
		f.unclosed--
	}
}

// countOpen notes that a handle is open whose close may publish. io is held.
func (f *file) countOpen(h *Handle) {
	if !h.counted && h.publishes {
		h.counted = true
		f.unclosed++
	}
	if h.publishes && !slices.Contains(f.writable, h) {
		if f.unclosed == 1 || !f.state.unpublished() {
			f.growth.begun = time.Now()
		}
		f.writable = append(f.writable, h)
		f.pages.SetMappable(f.pages.Mappable() || h.mayMap())
	}
}

// release is the end of a handle. The end of the last one ends the file.
func (f *file) release(h *Handle) {
	f.io.Lock()
	defer f.io.Unlock()
	for start := time.Now(); f.mode().delaysRelease(h, start); {
		pause(&f.io)
	}
	f.countClosed(h)
	f.writable = slices.DeleteFunc(f.writable, func(x *Handle) bool { return x == h })
	f.pages.SetMappable(slices.ContainsFunc(f.writable, (*Handle).mayMap))
	f.mode().onRelease(h)
	f.dropHandle()
}

// dropHandle counts one handle less, and ends the file after the last one. io is held.
func (f *file) dropHandle() {
	s := f.info()
	if !f.fs.inodes.remove(f) {
		return
	}
	f.endLease()
	if f.refused || s.unpublished && (s.linked || s.orphan != notOrphan) {
		f.archiveUnfinished()
	}
	if f.writer != nil {
		f.writer.Abort()
		f.writer = nil
	}
	f.body.Release()
	f.charge.Release()
}
