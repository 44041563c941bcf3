package vfs

import (
	"context"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

// lockUse is how programs have relied on locks of a changeable file. file.io guards the flags.
type lockUse struct {
	wasLocked    bool // since it was opened, so that its readers follow every version
	lockedChange bool // it was locked while it had the present unpublished changes
	// overtaken: while it was locked, it adopted a version that the lock should have excluded. What a program writes
	// now may depend on what it read before.
	overtaken bool

	checkedIn atomic.Uint64 // the tenure of the lease in which a lock of another file has found it up to date
}

// catchUp moves a changeable file to the newest version after a lock was won, even if it is mapped or its readers would
// keep their version. Unpublished changes are replayed on that version. relocked: this mount already held a lock on the
// file. io must not be held.
func (f *file) catchUp(ctx context.Context, relocked bool) error {
	if !f.isChangeable() {
		return nil
	}
	defer f.settle(pagecache.Lock)
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.recoverName(); err != nil {
		return err
	}
	s, locked := f.info(), f.isLocked()
	if !f.isChangeable() || f.err != nil || s.ended || !s.HasName() || f.isFrozen(false) {
		return nil
	}
	use := &f.locking
	use.wasLocked = use.wasLocked || locked
	hasLockedChanges := s.unpublished && use.lockedChange // local locks publish nothing
	use.overtaken = use.overtaken && (relocked || hasLockedChanges)
	newest, err := f.newest(ctx)
	switch {
	case newest == nil || newest.ID == f.id || newest.ID.Kind() != eggs.KindFile:
	case !f.mayAdopt(newest): // reads and the publish report it
	case !s.unpublished:
		f.follow(newest, relocked)
	default:
		if err = f.rebase(newest, use.lockedChange || relocked); isUnmergeable(err) {
			err = nil // the publish reports it, and keeps the bytes
		}
	}
	if locked && !f.state.unpublished() { // the lock orders its writes, which build on this version
		f.lease.SetStage(leasing.InPlace)
	}
	use.lockedChange = use.lockedChange || locked
	return err
}

// follow adopts another mount's version in a file without changes. locked: a program has held a lock since before it
// knew of that version. io is held.
func (f *file) follow(version *client.Attr, locked bool) {
	f.locking.overtaken = locked && (f.locking.overtaken || !f.sharesLocksWith(version))
	f.adopt(version)
}

// sharesLocksWith reports whether this mount's locks held for all mounts that have published since the file's version,
// up to a newer one. If so, their changes were meant to be merged with this mount's. io is held.
func (f *file) sharesLocksWith(newer *client.Attr) bool {
	switch local := newer.Lineage.LocalLocks; {
	case f.id == 0 && newer.Size == 0: // the other mount has only created the file
		return true
	case f.locksAreLocal():
		return false
	case f.id == 0 && local == nodeOf(newer): // most first versions count as local, whatever their mount
		first, err := f.fs.client.Stat(f.fs.ctx, local)
		return err == nil && first.Size == 0
	default:
		return local == f.lineage().LocalLocks
	}
}

func (f *file) isLocked() bool { return f.fs.locks.held(f.fs.inodes.openName(f.node)) }

// locksAreLocal reports whether other mounts do not see this mount's locks.
func (f *file) locksAreLocal() bool { return f.fs.locks.areLocal() }
