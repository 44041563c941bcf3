package vfs

import (
	"context"
	"errors"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
)

const (
	// maxSiblings is how many publishes of other open files of its name a file remembers. It needs those that are in
	// progress at once, and the last one.
	maxSiblings = 1024
	// maxSiblingRaces is after how many lost races a file replaces a sibling's version without a condition.
	maxSiblingRaces = 3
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
	if newest == 0 || f.lease.IsBase(newest) || f.isSiblings(newest) {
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
	at, successor := f.info().at, f.lease.Successor()
	if s.Dir == at.dir || successor == 0 {
		return s.File, nil
	}
	e, err := f.fs.entryAt(ctx, at)
	if e.Target == successor {
		return successor, err
	}
	return s.File, err
}

// leaseAgain takes a lease for a descriptor that is written after its file was published. Without a lease meanwhile, an
// overwrite by another mount cannot be told from an unrelated file, so both refuse the write. io is held.
func (f writeOnce) leaseAgain(ctx context.Context) error {
	at, e, err := f.find(ctx, f.id, f.info().at.name)
	switch {
	case err != nil:
		return err
	case e.Target == 0 && at == (dentry{}):
		f.loseName(claim.Removed, causeDisplaced)
		return nil
	case e.Target != f.id && !f.isSiblings(e.Target):
		return errSecondWriter
	}
	f.relink(at)
	return f.leaseByName(ctx)
}

// locate returns the entry that the publish replaces, which is empty for a free name. It follows other clients'
// renames, and makes the file an orphan if they have removed or displaced it. The file has a lease. io is held.
func (f writeOnce) locate(ctx context.Context) (client.Entry, error) {
	for {
		s, at := f.lease.State(), f.info().at
		to, e, err := f.find(ctx, s.File, s.Name)
		if err != nil {
			return e, err
		}
		found := to != dentry{} && (e.Target == s.File || f.isSiblings(e.Target) || f.isContinuation(e))
		if !found || s.File == 0 {
			if _, err := f.lease.Refresh(ctx, false); err != nil {
				return e, err
			}
		}
		switch now, conflicts := f.lease.State(), !f.lease.MayReplace(e.Target); {
		case now.Superseded:
			f.loseName(claim.Removed, causeSuperseded)
		case now.File != s.File:
			continue
		case found, to.inAnchor() && !conflicts: // an anchor has only versions of one file
			f.relink(to)
			return e, nil
		case conflicts && f.lease.Is(leasing.Undecided) && e.Target != 0: // it has not begun
			if err := f.lease.TakeByName(ctx, f.newLease(0, true, true)); err != nil {
				return e, err
			}
			continue
		case conflicts && e.Target != 0:
			return e, f.giveUp(f.leaseLostError(), false)
		case e.Target.IsDir() && f.body.Size() > 0: // the name can have no version that would keep the content
			cause := errors.New("a directory has taken the name")
			return e, f.giveUp(f.errorOf("fuse.publish", eggs.IsDir, cause), false)
		case to == at && e.Target == 0:
			f.loseName(claim.MovedAway, "another client has moved it, and this mount has not found it")
		default:
			f.loseName(claim.Removed, causeDisplaced)
		}
		return client.Entry{}, nil
	}
}

// find looks for the version id of the file, which is 0 for a new one. lastName is another name that it may have had in
// its directory. The results are:
//
//	its name and entry                    it was found, or has hard links and another version
//	no name, and what has the old one     it was removed or replaced
//	its old name, and no entry            it was moved out of reach
func (f writeOnce) find(ctx context.Context, id eggs.InodeID, lastName string) (dentry, client.Entry, error) {
	fs, at := f.fs, f.info().at
	e, err := fs.entryAt(ctx, at)
	switch {
	case err != nil:
		return at, e, err
	case at.inAnchor() && e.Target == 0:
		return dentry{}, e, nil
	case e.Anchor != 0 && f.isContinuation(e): // a version after the leased one has been linked
		e.Target = e.Attr.ID
		return homeOf(e.Attr, at), e, nil
	case at.inAnchor() || e.Target == id || f.isSiblings(e.Target) || f.isContinuation(e):
		return at, e, nil
	case id == 0:
		return dentry{}, e, nil
	}
	a, err := fs.client.Stat(ctx, id)
	if err != nil || a.Transient {
		return dentry{}, e, errkind.IgnoreNotExist(err)
	}
	if home := homeOf(&a, at); home.inAnchor() {
		linked, err := fs.client.Lookup(ctx, home.dir, home.name)
		if err != nil {
			return dentry{}, e, errkind.IgnoreNotExist(err)
		}
		return home, linked, nil
	}
	isVersion := func(v *client.Attr) bool { return nodeOf(v) == nodeOf(&a) || v.ID == f.lease.Successor() }
	for _, name := range slices.Compact([]string{at.name, lastName}) {
		switch found, err := fs.client.Locate(ctx, at.dir, name, id, isVersion); {
		case err != nil || found.Removed:
			return dentry{}, e, err
		case found.Attr != nil:
			to := homeOf(found.Attr, dentry{found.Dir, found.Name})
			return to, client.Entry{Target: found.Attr.ID, Attr: found.Attr}, nil
		}
	}
	return at, client.Entry{}, nil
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

// noteSending tells the file's siblings that a version of this mount may get its name. They are the other open files of
// the name, and the other overwrites of the same file. Among them, the last close wins. io is held.
func (f *file) noteSending(id eggs.InodeID) {
	t := f.fs.inodes
	t.mu.Lock()
	f.siblings.sending = id // for the files that are opened from now on
	t.mu.Unlock()
	siblings := slices.DeleteFunc(t.filesAt(f.info().at), f.replacesOtherFile)
	for _, x := range f.otherOverwrites() {
		x.lease.SetSuccessor(id)
		if !slices.Contains(siblings, x) {
			siblings = append(siblings, x)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range siblings {
		x.siblings.add(id)
	}
}

// otherOverwrites returns the mount's other unpublished overwrites of the leased file. They may have other names, since
// each open file notices another client's rename by itself.
func (f *file) otherOverwrites() []*file {
	own := f.lease.Versions()
	if own.IsEmpty() {
		return nil
	}
	unpublished := f.fs.inodes.where(func(x *file) bool { return x != f && x.state.unpublished() })
	return slices.DeleteFunc(unpublished, func(x *file) bool { return !own.Overlaps(x.lease.Versions()) })
}

// replacesOtherFile reports whether two open files of one name overwrite different files, as after another mount's
// rename that one of them has not noticed yet.
func (f *file) replacesOtherFile(x *file) bool {
	a, b := f.lease.State(), x.lease.State()
	return x != f && a.Dir != 0 && b.Grants > 0 && a.File != b.File && !x.isSiblings(a.File) && !f.isSiblings(b.File)
}

// isSiblings reports whether this mount has published a version under the file's name, or over the same file, while
// the file was open.
func (f *file) isSiblings(version eggs.InodeID) bool {
	f.fs.inodes.mu.RLock()
	defer f.fs.inodes.mu.RUnlock()
	return f.siblings.has(version)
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
