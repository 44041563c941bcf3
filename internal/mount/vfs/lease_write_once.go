package vfs

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

var errSecondWriter = &eggs.Error{Kind: eggs.ReadOnly, Err: registration.ErrRefused}

// checkSoleWriter is checkLease for a write-once file. It admits one writer, or any number of replacements.
func (f *file) checkSoleWriter(ctx context.Context, a access) (*writelease.Request, error) {
	isFinished := f.stateFor(a.by.h) == finished && !a.empties() // beginChange refuses it
	if !a.changes() || isFinished || !f.lease.Exists() && f.state.unpublished() {
		return nil, nil
	}
	if err := f.holdLease(ctx); err != nil || !f.lease.Exists() {
		return nil, err
	}
	s, stage := f.lease.State(), f.stageFor(a.by.h)
	switch {
	case a.empties():
		f.setEmptied(a.by.h)
		return nil, f.lease.Truncated(ctx)
	case f.lease.History().Written, stage == leasing.Undecided && (a.resizes() || a.kind == accessZero):
	case stage == leasing.Undecided && a.writesHead():
		if !f.lease.Rank(s) {
			return new(writelease.Whole(writelease.Replace)), nil
		}
		if int64(s.InPlace) > f.lease.History().InPlaceBefore {
			return nil, errSecondWriter
		}
		f.lease.BeginWriting(leasing.Replacing)
	default:
		if !s.Rights.IsAll() {
			return new(writelease.Whole(writelease.Write)), nil
		}
		if err := f.checkStillEmpty(ctx, s.File); err != nil {
			return nil, err
		}
		f.lease.BeginWriting(leasing.InPlace)
	}
	return nil, nil
}

// checkStillEmpty refuses the first write in place if another mount has published content since the file was opened.
func (f *file) checkStillEmpty(ctx context.Context, newest eggs.InodeID) error {
	if newest == 0 || f.lease.IsBase(newest) || f.publishedByThisMount(newest) {
		return nil
	}
	a, err := f.fs.client.Stat(ctx, newest)
	if a.Size > 0 || f.id != 0 && f.body.Size() > 0 && f.lease.Is(leasing.InPlace) {
		return errSecondWriter
	}
	return errkind.IgnoreNotExist(err)
}

// leaseByName gives a file without changes a lease on whatever has its name, unless it has one. io is held.
func (f *file) leaseByName(ctx context.Context) error {
	if f.lease.Exists() || f.fs.writeLeases() == nil || f.state.unpublished() || !f.hasName() {
		return nil
	}
	if err := f.lease.TakeByName(ctx, f.newLease(0, true, true)); err != nil {
		return err
	}
	return f.noteLeased(ctx)
}

// noteLeased follows the grant of a lease by name, which may have found another file than the kernel's lookup. If the
// name has just become a link, the file goes without a lease. io is held.
func (f *file) noteLeased(ctx context.Context) error {
	if f.lease.Opened(f.lastVersion()) || f.info().at.inAnchor() {
		return nil
	}
	home, err := f.fs.findHome(ctx, f.lastVersion())
	if home.inAnchor() {
		f.lease.End()
	}
	return err
}

// holdLease gives a write-once file a lease that holds, unless it has lost its name. io is held.
func (f *file) holdLease(ctx context.Context) error {
	switch {
	case !f.lease.Exists() && f.id == 0: // a placeholder
		return f.leaseByName(ctx)
	case !f.lease.Exists():
		return f.leaseAgain(ctx)
	case !f.lease.State().Trusted && !f.lease.History().Written: // later changes rely on the fence instead
		if _, err := f.lease.Refresh(ctx, false); err != nil {
			return err
		}
	}
	return f.renewLease(ctx, pagecache.Range{})
}

// leaseAgain takes a lease for a descriptor that is written after its file was published. Without a lease meanwhile, an
// overwrite by another mount cannot be told from an unrelated file, so both refuse the write. io is held.
func (f *file) leaseAgain(ctx context.Context) error {
	p, err := f.find(ctx)
	switch {
	case err != nil:
		return err
	case p.current() == 0 && !p.moved:
		f.loseName(claim.Removed, causeDisplaced)
		return nil
	case p.current() != f.id && !f.publishedByThisMount(p.current()):
		return errSecondWriter
	}
	f.relink(p.home())
	return f.leaseByName(ctx)
}

// leaseReopened gives a published file that is opened for writing its lease. It counts the handle, so that no other
// program's close publishes the file and ends the lease before the open has returned. io is held.
func (f *file) leaseReopened(by requester, isEmpty bool) error {
	if f.isChangeable() || f.fs.writeLeases() == nil {
		return nil
	}
	f.countOpen(by.h)
	if err := f.leaseByName(f.fs.ctx); err != nil {
		return f.accessError(f.fs.ctx, access{kind: accessOpen}, err)
	}
	if isEmpty && by.h.truncates() && !f.state.unpublished() {
		return f.authorize(f.fs.ctx, access{kind: accessResize, by: by})
	}
	return nil
}
