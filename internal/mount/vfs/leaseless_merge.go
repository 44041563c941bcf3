package vfs

import (
	"eggsfs/client"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/writeback"
)

// This file has what a mount does where write leases do not order the writers. Gateways, "eggs put" and other clients
// publish without a lease, and a mount that was evicted has lost its own.

// replacesWhole reports whether the content takes the place of a version that a mount has published without a write
// lease, instead of being merged with it.
//
// That is so for a file that began empty, as a copy does, unless the two are parts of one file: this one was written
// only where the other has zeros, and the other has none of the content that this one has discarded. io is held.
func (f *file) replacesWhole(theirs *client.Attr) (bool, error) {
	switch emptied := theirs.Lineage.Emptied; {
	case !f.changes.BeganEmpty():
		return false, nil
	case f.changes.Discards() && (emptied == 0 || emptied == f.lineage().Emptied):
		return true, nil
	}
	r := f.fs.openReader(theirs.ID, f.user)
	defer r.Close()
	return f.changes.Overlaps(r, theirs.Size)
}

// A truncation, and the rename of a new file, discard what the name has when they are published. If that were later
// than the call, they would also discard what mounts without write leases have appended and synced in between. So for a
// file that is written with O_APPEND they are published at once. For any other file they wait, since they begin a copy,
// of which no part may be seen.

// hasOverwriter reports whether a handle without O_APPEND is open for writing. io is held.
func (f *file) hasOverwriter() bool {
	return f.writers.AnyUnclosed(func(h *Handle) bool { return !h.appends() })
}

// publishTruncation follows a truncation through a handle, which may be nil. It publishes a changeable file that has
// become shorter, if the handle appends.
func publishTruncation(f *file, h *Handle) error {
	f.io.Lock()
	defer f.io.Unlock()
	if !f.isChangeable() || !h.appends() || f.id == 0 || !f.state.unpublished() || !f.changes.Shortens() {
		return nil
	}
	return f.commit(requester{h: h})
}

// publishRenamedLog publishes a new file that was renamed, if programs only append to it, and slowly. So it does
// with one whose name other mounts must find. io is held.
func (f *file) publishRenamedLog() {
	isLog := f.writers.Unclosed() > 0 && !f.hasOverwriter() && f.changes.OnlyAppends() &&
		f.body.Size() <= writeback.LogBytes
	if (isLog || f.claim.Now().Naming == claim.Postponed) && f.err == nil {
		_ = f.commit(requester{}) // it logs a failure, and the next poll or close tries again
	}
}

// hasLostAllLinks reports whether the overwritten file was linked since its open, and has lost all names. What has its
// old name is then known to be unrelated, even without a write lease. io is held.
func (f *file) hasLostAllLinks() bool {
	if f.lastVersion() == 0 || f.base.Anchor != 0 || f.info().at.inAnchor() {
		return false
	}
	a, err := f.fs.client.Stat(f.fs.ctx, f.lastVersion())
	return err == nil && a.Anchor != 0 && a.Links == 0
}
