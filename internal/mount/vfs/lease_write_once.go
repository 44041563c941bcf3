package vfs

import (
	"context"
	"errors"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
)

var errSecondWriter = &eggs.Error{Kind: eggs.ReadOnly, Err: registration.ErrRefused}

// checkLease admits one writer, or any number of replacements.
func (f writeOnce) checkLease(ctx context.Context, a access) (*writelease.Request, error) {
	isFinished := f.stateFor(a.by.h) == finished && !a.empties() // beginChange refuses it
	if !a.changes() || isFinished || !f.lease.Exists() && f.state.unpublished() {
		return nil, nil
	}
	if err := f.renewLease(ctx); err != nil || !f.lease.Exists() {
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
func (f writeOnce) checkStillEmpty(ctx context.Context, newest eggs.InodeID) error {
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
func (f writeOnce) leaseByName(ctx context.Context) error {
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
func (f writeOnce) noteLeased(ctx context.Context) error {
	if f.lease.Opened(f.origin()) || f.info().at.inAnchor() {
		return nil
	}
	home, err := f.fs.findHome(ctx, f.origin())
	if home.inAnchor() {
		f.lease.End()
	}
	return err
}

// renewLease gives the file a lease that holds, unless it has lost its name. io is held.
func (f writeOnce) renewLease(ctx context.Context) (err error) {
	s, written := f.lease.State(), f.lease.History().Written
	moved := s.Dir != f.info().at.dir
	switch {
	case !f.lease.Exists() && f.id == 0: // a placeholder
		return f.leaseByName(ctx)
	case !f.lease.Exists():
		return f.leaseAgain(ctx)
	case moved && !s.Rights.IsAll(), !s.Trusted && !written:
		if s, err = f.lease.Refresh(ctx, false); err != nil {
			return err
		}
	}
	mode := writelease.None
	switch {
	case s.Superseded:
		f.loseName(claim.Removed, causeSuperseded)
		return nil
	case !s.Lost && !moved:
		return nil
	case f.lease.Is(leasing.Replacing):
		mode = writelease.Replace
	case written:
		mode = writelease.Write
	}
	id, err := f.versionToLease(ctx, s)
	if err != nil {
		return err
	}
	err = f.lease.Transfer(ctx, f.newLease(id, id == 0, false), mode, func(ctx context.Context) (err error) {
		if !f.isExclusive() { // otherwise its link reports that the name is taken
			_, err = f.locate(ctx)
		}
		return err
	})
	if errors.Is(err, registration.ErrRefused) && s.Lost {
		return f.giveUp(f.leaseLostError(), false)
	} else if f.lease.State().Superseded {
		f.loseName(claim.Removed, causeSuperseded)
	}
	return err
}

// versionToLease returns the version for the lease that replaces the present one. A lease that has stayed behind in
// another directory has missed what this mount has published since the move. io is held.
func (f writeOnce) versionToLease(ctx context.Context, s registration.LeaseState) (eggs.InodeID, error) {
	at := f.info().at
	if s.Dir == at.dir {
		return s.File, nil
	}
	e, err := f.fs.entryAt(ctx, at)
	if f.publishedByThisMount(e.Target) {
		return e.Target, err
	}
	return s.File, err
}

// leaseAgain takes a lease for a descriptor that is written after its file was published. Without a lease meanwhile, an
// overwrite by another mount cannot be told from an unrelated file, so both refuse the write. io is held.
func (f writeOnce) leaseAgain(ctx context.Context) error {
	p, err := f.find(ctx, f.id)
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

// locate returns the version that the publish replaces, or nil if the name is free. It follows other clients' renames,
// and makes the file an orphan if they have removed or displaced it. The file has a lease. io is held.
func (f writeOnce) locate(ctx context.Context) (*client.Attr, error) {
	for {
		leased := f.lease.State().File
		p, err := f.find(ctx, leased)
		if err != nil {
			return nil, err
		}
		covered := p.version != nil && f.isCovered(p.version, leased)
		if !covered || leased == 0 {
			if _, err := f.lease.Refresh(ctx, false); err != nil {
				return nil, err
			}
		}
		isFree := leased == 0 && p.current() == 0 && !p.at.inAnchor()
		conflicts := p.current() != 0 && !f.lease.MayReplace(p.current())
		switch now := f.lease.State(); {
		case now.Superseded:
			f.loseName(claim.Removed, causeSuperseded)
		case now.File != leased:
			continue
		case covered, isFree, p.version != nil && !conflicts:
			f.relink(p.home())
			return p.version, nil
		case conflicts && f.lease.Is(leasing.Undecided): // it has not begun
			if err := f.lease.TakeByName(ctx, f.newLease(0, true, true)); err != nil {
				return nil, err
			}
			continue
		case conflicts:
			return nil, f.giveUp(f.leaseLostError(), false)
		case p.current().IsDir() && f.body.Size() > 0: // the name can have no version that would keep the content
			cause := errors.New("a directory has taken the name")
			return nil, f.giveUp(f.errorOf("fuse.publish", eggs.IsDir, cause), false)
		case p.moved:
			f.loseName(claim.MovedAway, "another client has moved it, and this mount has not found it")
		default:
			f.loseName(claim.Removed, causeDisplaced)
		}
		return nil, nil
	}
}

// isCovered reports whether a lease on one version covers another: that is the same, or this mount's, or another
// mount's writer has published it after an fsync(2), which moves no write-once lease. io is held.
func (f writeOnce) isCovered(a *client.Attr, leased eggs.InodeID) bool {
	continues := a.First != 0 && (a.First == leased || a.First == nodeOf(&f.base))
	return a.ID == leased || continues || f.publishedByThisMount(a.ID)
}

// find searches for the file, whose newest version is known unless it has hard links. known is 0 for a new file. The
// origin of a version does not suffice to recognize it, since a restored copy has that too. io is held.
func (f writeOnce) find(ctx context.Context, known eggs.InodeID) (place, error) {
	fs, at := f.fs, f.info().at
	isVersion := func(a *client.Attr) bool {
		return f.isCovered(a, known) || at.inAnchor() || a.Anchor != 0 && f.hasVersion(a)
	}
	p, err := fs.findFile(ctx, at, known, isVersion)
	if s := f.lease.State(); p.moved && err == nil && s.Dir == at.dir && s.Name != at.name {
		var atLeased place // known has never had the file's name if it was published after a rename
		atLeased, err = fs.findFile(ctx, dentry{s.Dir, s.Name}, known, isVersion)
		p.moved = atLeased.moved || atLeased.version != nil
	}
	if !p.moved || err != nil {
		return p, err
	}
	a, err := fs.client.Stat(ctx, known)
	lostAllLinks := a.Anchor != 0 && a.Links == 0
	p.moved = err == nil && !a.Transient && !lostAllLinks
	return p, errkind.IgnoreNotExist(err)
}

// relink follows another client's rename or link of the file that will be replaced. io is held.
func (f writeOnce) relink(to dentry) {
	switch s := f.info(); {
	case s.at == to:
	case to.inAnchor():
		f.moveHome(to)
	default:
		f.fs.inodes.relink(f.file, to)
	}
}

// leaseReopened gives a published file that is opened for writing its lease. It counts the handle, so that no other
// program's close publishes the file and ends the lease before the open has returned. io is held.
func (f *file) leaseReopened(by origin, isEmpty bool) error {
	if f.isChangeable() || f.fs.writeLeases() == nil {
		return nil
	}
	f.countOpen(by.h)
	if err := (writeOnce{f}).leaseByName(f.fs.ctx); err != nil {
		return f.accessError(f.fs.ctx, access{kind: accessOpen}, err)
	}
	if isEmpty && by.h.truncates() && !f.state.unpublished() {
		return f.authorize(f.fs.ctx, access{kind: accessResize, by: by})
	}
	return nil
}
