package vfs

import (
	"context"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
)

// rules says how an open file is published. A write-once file has neither flag. Changing one takes file.io, and reading
// it takes no lock.
type rules struct {
	// changeable: the file may be changed in place, and its versions share a node. Any close of a writer publishes it,
	// and so do its age and a recall.
	changeable atomic.Bool
	// synced: fsync(2) has published it as a write-once file, and it has not been replaced since (synced.go).
	synced atomic.Bool
}

func (f *file) isChangeable() bool { return f.rules.changeable.Load() }

// setChangeable changes the rules of a file that has no lease. io is held.
func (f *file) setChangeable(is bool) {
	if f.rules.changeable.Swap(is) == is {
		return
	}
	f.commits, f.others = commits{}, otherVersions{}
	f.lines.writesLog = false
	f.locking.wasLocked, f.locking.lockedChange, f.locking.overtaken = false, false, false
	f.locking.checkedIn.Store(0)
}

// allowChanges makes a write-once file changeable, after an fsync(2) or a change of its policy. io is held.
func (f *file) allowChanges(ctx context.Context) error {
	s := f.info()
	if s.ended || f.isChangeable() {
		return nil
	}
	if s.id != 0 {
		a, err := f.fs.client.Stat(ctx, s.id)
		if err != nil {
			return err
		}
		f.setBase(a)
		f.setLineage(a.Lineage)
		f.setFirst(nodeOf(&a))
	}
	if f.state == finished {
		f.setState(clean)
	}
	f.lease.End()
	f.pages.Outdated()
	f.setChangeable(true)
	if s.id != 0 && !s.unpublished { // so that the next version shares its spans
		f.body.Rebase(&lazyReader{fs: f.fs, id: s.id, uid: f.user}, f.wholeSize())
	}
	if s.Taken && s.id == 0 && !s.IsBlank() {
		f.claim.On(claim.Unrelated)
	}
	return nil
}

// visibility says who finds the open file by its name. inodeTable.mu is held.
func (f *file) visibility() visibility {
	switch c := f.claim.Now(); {
	case !f.state.unpublished():
		return toNobody
	case f.isChangeable() && f.id != 0: // the cluster's entry leads to the same node
		return toNobody
	case f.isChangeable(), !c.Taken:
		return toAll
	case c.Intent == claim.Yielded:
		return toNobody
	}
	return toWriters // other processes see the old file until the close
}

// xattrLimit returns how many bytes the extended attributes may have. A changeable file needs space for those that
// relate its versions.
func (f *file) xattrLimit() int {
	if f.isChangeable() {
		return client.MaxChangeableXattrBytes
	}
	return eggs.MaxXattrBytes
}
