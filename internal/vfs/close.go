package vfs

import (
	"os"
	"slices"
	"time"

	"eggsfs/internal/procfs"
)

// Bounds of the wait for processes that are just starting a program.
const (
	// startTime is longer than a process takes to start a program on a busy machine. It delays the close of an empty
	// file only.
	startTime = 500 * time.Millisecond
	startTick = 2 * time.Millisecond

	// pieceTime is longer than the kernel takes from one piece of a write(2) to the next, on a busy machine. It
	// delays a close only when another program's last line ends where a page ends.
	pieceTime = time.Second
)

// piece is what was appended last, if more of the same write(2) may follow. The kernel sends what is on a page that it
// does not have by itself.
type piece struct {
	by *Handle
	at time.Time
}

// noteWrite notes a write of n bytes at an offset of the kernel's. A first piece fills the rest of one page.
func (p *piece) noteWrite(h *Handle, off, n int64, appends bool) {
	*p = piece{}
	if page := int64(os.Getpagesize()); appends && n < page && (off+n)%page == 0 {
		*p = piece{h, time.Now()}
	}
}

// awaited reports whether the close of a handle has to wait, so that it publishes no half of another program's line.
func (p *piece) awaited(h *Handle) bool {
	return p.by != nil && p.by != h && time.Since(p.at) < pieceTime
}

// flush is a close(2) of one descriptor.
//
// Children inherit a program's open files. Whether a child that is just starting its program is meant to fill an empty
// file shows when it has started. close(2) waits for that, since the file must be there when it returns. It also waits
// when the search for holders got stuck at such a process, and for the rest of a line that another program appends.
func (d *draft) flush(h *Handle, pid uint32) error {
	d.io.Lock()
	defer d.io.Unlock()
	for start := time.Now(); ; {
		if d.err != nil || !d.state.unpublished() {
			d.countClosed(h)
			return d.err
		}
		c := d.inspect(pid, h)
		waited := time.Since(start)
		starting := c.Retry && waited < startTime
		appending := d.changeable.Load() && d.piece.awaited(h) && waited < 2*pieceTime
		if !starting && !appending {
			return d.closed(h, pid, c)
		}
		d.io.Unlock() // the other process may want to close the file, too
		time.Sleep(startTick)
		d.io.Lock()
	}
}

// inspect finds out who closes the draft, and who still holds it. io is held.
func (d *draft) inspect(pid uint32, h *Handle) procfs.CloseInfo {
	c := d.fs.procs.Inspect(procfs.Close{
		PID: pid, Opener: d.opener, Writers: d.writersNow(), Holders: d.holders, ForksAtOpen: d.forksAtOpen,
		Ino: uint64(h.node), Writes: h.mayWrite(), Empty: d.body.Size() == 0, Torn: d.state == torn,
		// A mapping does not delay a changeable file: each close publishes, and the end of the mapping does again.
		Mapped: d.mayBeMapped && !d.changeable.Load(),
	})
	if c.Child != 0 && !slices.Contains(d.holders, c.Child) && len(d.holders) < maxWriters {
		d.holders = append(d.holders, c.Child)
	}
	return c
}

// closed makes an event of a close, and publishes if the rule says so. io is held.
func (d *draft) closed(h *Handle, pid uint32, c procfs.CloseInfo) error {
	d.fs.log.Debug("close", "inode", d.node, "pid", pid, "state", d.state, "held", c.Held != procfs.Nobody,
		"crashed", c.By == procfs.ByCrashed, "executes", c.Held == procfs.Unknown)
	if c.Held == procfs.Unknown {
		return nil // the next close of another holder decides, or RELEASE
	}
	if c.By == procfs.ByCrashed {
		if d.changeable.Load() { // a local disk keeps what was written, too
			c.By = procfs.ByWriter
		} else {
			d.on(onCrash)
		}
	}
	if c.Held != procfs.Nobody {
		switch {
		case c.By != procfs.ByWriter || d.unclosed < 2:
		case c.Held == procfs.Itself && d.body.Size() == 0: // a shell has truncated it, and closes a duplicate
		case d.changeable.Load() && d.on(onLastClose): // the others may have it open for days
			return d.publish()
		case c.Held != procfs.Itself:
			d.on(onClose)
		}
		return nil
	}
	d.countClosed(h)
	e := onRelease
	switch {
	case d.changeable.Load(): // another handle may be open; then there is one version more
		e = onLastClose
	case d.unclosed > 0 && c.By != procfs.ByWriter:
		return nil // another handle is open, and its close publishes
	case d.unclosed > 0:
		e = onClose
	case c.By == procfs.ByWriter:
		e = onLastClose
	}
	if d.on(e) {
		return d.publish()
	}
	if d.state == torn {
		d.fs.log.Debug("the writer was killed: not published", "inode", d.node, "pid", pid)
	}
	return nil
}

// countClosed notes that a handle was closed, as far as FLUSH can tell. io is held.
func (d *draft) countClosed(h *Handle) {
	if h.counted {
		h.counted = false
		d.unclosed--
	}
}

// countOpen notes that a handle is open whose close may publish. io is held.
func (d *draft) countOpen(h *Handle) {
	if !h.counted && h.publishes {
		h.counted = true
		d.unclosed++
	}
	if h.publishes && !slices.Contains(d.writable, h) {
		d.writable = append(d.writable, h)
		d.mappable.Store(d.mappable.Load() || h.mayMap())
	}
}

// release is the end of a handle. The end of the last one ends the draft.
func (d *draft) release(h *Handle) {
	d.io.Lock()
	defer d.io.Unlock()
	d.countClosed(h)
	d.writable = slices.DeleteFunc(d.writable, func(x *Handle) bool { return x == h })
	d.mappable.Store(slices.ContainsFunc(d.writable, (*Handle).mayMap))
	ds := d.fs.drafts
	ds.mu.Lock()
	d.handles--
	ds.mu.Unlock()
	changeable := d.changeable.Load()
	due := d.unclosed == 0 || changeable && h.changed > d.publishes && !d.piece.awaited(h)
	if h.publishes && due && d.err == nil && d.on(onRelease) {
		if err := d.publish(); err != nil && d.state.unpublished() && !changeable {
			d.fs.log.Error("a file was lost after its close", "inode", d.node, "err", err)
		}
	}
	if changeable && d.err != nil && len(d.writable) == 0 && d.id != 0 {
		d.revert()
		defer d.settlePagesSoon()
	}
	d.endIfUnused()
}

// endIfUnused forgets the draft if no handle is open. io is held.
func (d *draft) endIfUnused() {
	s := d.info()
	if !d.fs.drafts.forget(d) {
		return
	}
	if s.unpublished && (s.linked || s.orphan != notOrphan) && !s.pending && d.err == nil {
		d.leaveUnfinished()
	}
	if d.writer != nil {
		d.writer.Abort()
		d.writer = nil
	}
	d.body.Release()
}
