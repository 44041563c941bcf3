package vfs

import (
	"slices"

	"golang.org/x/sys/unix"
)

// A truncation, and the rename of a new file, discard what the name has when they are published. If that were later
// than the call, they would also discard what other mounts have appended and synced in between. So for a file that is
// written with O_APPEND they are published at once. For any other file they wait, since they begin a copy, of which no
// part may be seen.

// appends reports whether the handle, which may be nil, was opened with O_APPEND.
func (h *Handle) appends() bool { return h != nil && h.flags&unix.O_APPEND != 0 }

// hasOverwriter reports whether a handle without O_APPEND is open for writing. io is held.
func (f *changeable) hasOverwriter() bool {
	return slices.ContainsFunc(f.writable, func(h *Handle) bool { return h.counted && !h.appends() })
}

// publishTruncation follows a truncation through a handle, which may be nil. It publishes a changeable file that has
// become shorter, if the handle appends.
func publishTruncation(f *file, h *Handle) error {
	f.io.Lock()
	defer f.io.Unlock()
	c := f.changeable.Load()
	if c == nil || !h.appends() || f.id == 0 || !f.state.unpublished() || !f.changes.Shortens() {
		return nil
	}
	return c.commit()
}

// publishRenamedLog publishes a new file that was renamed, if programs only append to it, and slowly. io is held.
func (f *changeable) publishRenamedLog() {
	isLog := f.unclosed > 0 && !f.hasOverwriter() && f.changes.OnlyAppends() && f.body.Size() <= logPart
	if isLog && f.err == nil && !f.midLine(nil) {
		_ = f.commit() // it logs a failure, and the next poll or close tries again
	}
}
