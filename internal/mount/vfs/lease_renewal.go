package vfs

import (
	"context"
	"errors"

	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

// A lease stops protecting its file when the mount is evicted, when a replacement that began later is published, and
// when the file leaves the lease's directory. The file then takes another one, or gives its changes up.

// renewLease replaces or ends a lease that no longer protects the file. locked are the pages that the caller's request
// has locked. io is held, and may be released meanwhile if the file is changeable.
func (f *file) renewLease(ctx context.Context, locked pagecache.Range) error {
	if err := f.secureLease(ctx); err != nil || !f.lease.Exists() {
		return err
	}
	s := f.lease.Position(f.id)
	isOnFile := !f.isChangeable() || f.id == 0 || s.File == f.first
	switch {
	case s.Dir == f.info().at.dir && isOnFile:
		return nil
	case !f.isChangeable() || !f.lease.Is(leasing.InPlace): // it must not be published yet
		if err := f.checkRank(ctx); err != nil || !f.lease.Exists() {
			return err
		}
	case !f.state.unpublished() || !s.Rights.IsAll():
		return f.surrender(locked)
	}
	return f.transferLease(ctx)
}

// secureLease deals with a lease that is known to be superseded or lost. After an eviction it takes another one for the
// unpublished changes, or gives them up. io is held.
func (f *file) secureLease(ctx context.Context) error {
	switch s := f.lease.State(); {
	case s.Superseded && f.isChangeable() && f.lease.Is(leasing.Undecided): // it has begun again under the same lease
		return f.transferLease(ctx)
	case s.Superseded:
		f.supersede()
		return nil
	case !s.Lost:
		return nil
	}
	f.endTurn() // the holders that it recalls need one
	// The check comes first, too, so that it recalls nobody in vain.
	if err := f.checkUnchanged(ctx); err != nil || !f.hasName() || !f.lease.State().Lost {
		return err
	}
	return f.transferLease(ctx)
}

// transferLease takes a new lease for the changes. io is held while it waits: nobody can be waiting for that lease.
func (f *file) transferLease(ctx context.Context) error {
	wasLost := f.lease.State().Lost
	next, err := f.nextLease(ctx)
	if err == nil {
		err = f.lease.Transfer(ctx, next, f.modeOfChanges(), f.checkUnchanged)
	}
	hasSecondWriter := wasLost && !f.isChangeable() && errors.Is(err, registration.ErrRefused)
	switch {
	case hasSecondWriter:
		return f.giveUp(f.leaseLostError(), false)
	case err != nil:
		return err
	}
	return f.secureLease(ctx)
}

// nextLease returns a new lease without rights. io is held.
func (f *file) nextLease(ctx context.Context) (*registration.Lease, error) {
	id, at := f.identity(), f.info().at
	switch {
	case f.isChangeable() && id == 0:
		return f.newLease(f.node, true, true), nil
	case !f.isChangeable() && f.lease.State().Dir != at.dir: // the old lease has missed the versions since the move
		e, err := f.fs.entryAt(ctx, at)
		if err != nil {
			return nil, err
		}
		if f.publishedByThisMount(e.Target) {
			id = e.Target
		}
	}
	return f.newLease(id, id == 0, false), nil
}

// modeOfChanges returns the rights that the unpublished changes need of a new lease. io is held.
func (f *file) modeOfChanges() writelease.Mode {
	switch {
	case !f.isChangeable() && !f.lease.History().Written:
		return writelease.None
	case !f.lease.Is(leasing.InPlace):
		return writelease.Replace
	case f.isChangeable() && f.lease.State().Lost && f.id != 0 && f.changes.OnlyAppends():
		return writelease.Append
	}
	return writelease.Write
}

// surrender publishes the changes, and ends the lease after the kernel has dropped the pages, except for those that the
// caller's request has locked. io is held, and is released meanwhile.
func (f *file) surrender(locked pagecache.Range) error {
	if f.state.unpublished() {
		if err := f.commitWriteback(); err != nil {
			return err
		}
	}
	defer f.lease.Detach()()
	defer f.fs.Pages().Waits.Add(f.node, locked, 0, nil)()
	f.dropLeasedPages(pagecache.All)
	return nil
}

// checkUnchanged gives the changes up if they conflict with a version that was published without their lease. io is
// held.
func (f *file) checkUnchanged(ctx context.Context) error {
	switch {
	case !f.isChangeable() && f.isExclusive(): // its link reports that the name is taken
		return nil
	case !f.isChangeable():
		_, err := f.locate(ctx)
		return err
	case !f.state.unpublished():
		f.lease.End()
		return nil
	}
	newest, err := f.newest(ctx)
	yields := f.lease.Is(leasing.Undecided) && !f.commits.overwrites
	commutes := f.changes.OnlyAppends() || yields
	if newest == nil || f.lease.MayReplace(newest.ID) || commutes {
		return err
	}
	return f.giveUp(f.leaseLostError(), f.id != 0)
}

// checkRank finds out whether a replacement that began later has been published. io is held.
func (f *file) checkRank(ctx context.Context) error {
	if !f.lease.Is(leasing.Replacing) || !f.lease.HasRivals() {
		return nil
	}
	s, err := f.lease.Refresh(ctx, false)
	if s.Superseded {
		f.supersede()
	}
	return err
}

// supersede ends a replacement that has lost to another mount's. The programs of a changeable one go on with a file of
// their own, unless they have closed it. io is held.
func (f *file) supersede() {
	isInUse := f.state.unpublished() || f.writers.AnyUnclosed((*Handle).hasEmptied)
	switch {
	case !f.isChangeable():
		f.loseName(claim.Removed, causeSuperseded)
	case f.lease.Is(leasing.Replacing) && isInUse:
		f.loseName(claim.Superseded, causeSuperseded)
	default:
		f.lease.End()
	}
}
