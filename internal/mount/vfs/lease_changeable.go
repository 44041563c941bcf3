package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

// checkLease also brings the content up to date, once the lease covers the access.
func (f *changeable) checkLease(ctx context.Context, a access) (*writelease.Request, error) {
	if !f.lease.Exists() && !f.takesLease(a) {
		return nil, nil
	}
	for f.err == nil && f.hasName() {
		if err := f.renewLease(ctx, a.pages); err != nil || !f.hasName() {
			return nil, err
		}
		if !f.lease.Exists() {
			f.lease.Begin(f.nextLease())
		}
		s, q := f.lease.Position(f.id), f.requestFor(a)
		var err error
		switch covered := f.covers(s, q, a); {
		case !covered && len(s.Rights.Ranges) >= writelease.MaxRanges:
			err = f.surrender(a.pages)
		case !covered:
			q.Continues = q.Mode == writelease.Write && f.split.possible && f.split.last.To == q.Start && q.Start > 0
			return f.lease.Widen(q), nil
		case !s.Trusted && !f.state.unpublished(): // later changes rely on the fence instead
			_, err = f.lease.Refresh(ctx, false)
		case s.Behind && f.needsNewest(a, q):
			err = f.catchUpToLease(ctx, a)
		case s.Unlocated:
			_, err = f.locateLeased(ctx)
		case f.changes.Full() && f.state.unpublished() && !s.Rights.IsAll() && f.lease.Is(leasing.InPlace):
			err = f.commitWriteback()
		default:
			return nil, f.beginAccess(ctx, a, q, s.Rights.IsAll())
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// takesLease reports whether a file without a lease gets one for an access. A new file that was renamed waits for its
// publish, and so does a copy that began before there were leases, which would be mixed with others. io is held.
func (f *changeable) takesLease(a access) bool {
	if f.id == 0 {
		return f.isPlaceholder() && a.changes()
	}
	return !f.state.unpublished() || !f.changes.BeganEmpty()
}

// nextLease returns a new lease without rights. io is held.
func (f *changeable) nextLease() *registration.Lease {
	if f.identity() == 0 {
		return f.newLease(f.node, true, true)
	}
	return f.newLease(f.identity(), false, false)
}

// requestFor returns the least request that covers an access. io is held.
func (f *changeable) requestFor(a access) writelease.Request {
	stage := f.stageFor(a.by.h)
	beginsCopy := a.empties() && a.by.h != nil && !a.by.h.appends() && !a.by.h.byName
	preallocates := a.kind == accessExtend && !f.showsRival() || a.resizes() && !a.empties() && !f.lease.HasRivals()
	switch {
	case f.isPlaceholder() && !beginsCopy:
		return writelease.Whole(writelease.Write)
	case a.kind == accessOpen:
		return writelease.Whole(writelease.None)
	case beginsCopy, stage == leasing.Replacing, stage == leasing.Undecided && (a.writesHead() || preallocates):
		return writelease.Whole(writelease.Replace)
	case a.kind == accessAppend:
		return writelease.Whole(writelease.Append)
	}
	q := writelease.Request{Mode: writelease.Write, Start: a.off, End: a.end}
	switch size := f.body.Size(); {
	case a.kind == accessRead && a.end > size:
		q = writelease.Request{Mode: writelease.Read, Start: min(a.off, size), End: writelease.End}
	case a.kind == accessRead:
		q.Mode = writelease.Read
	case a.kind == accessResize:
		q.Start, q.End = max(a.end-1, 0), writelease.End
	case a.kind == accessExtend:
		q.Start = a.end - 1
	}
	return q
}

// covers reports whether the lease has what a request asks for. io is held.
func (f *changeable) covers(s leasing.Position, q writelease.Request, a access) bool {
	switch {
	case s.Grants == 0:
		return false
	case q.Mode == writelease.Replace && a.writesHead():
		return f.lease.Rank(s.LeaseState)
	}
	return q.Mode == writelease.None || s.Rights.Covers(q)
}

// needsNewest reports whether an access depends on what other mounts have published. More writes beside unpublished
// ones do not, and wait for the one replay before the publish. So a rank's stream stays a stream. io is held.
func (f *changeable) needsNewest(a access, q writelease.Request) bool {
	switch {
	case q.Mode == writelease.Replace:
		return a.empties()
	case a.kind == accessOpen:
		return f.lease.Is(leasing.InPlace)
	case !f.state.unpublished() || !f.lease.Is(leasing.InPlace) || f.id == 0:
		return true
	case a.kind == accessWrite:
		return f.changes.Appends()
	}
	return a.kind != accessAppend
}

// beginAccess records an access that the lease covers. alone: it has all rights. io is held.
func (f *changeable) beginAccess(ctx context.Context, a access, q writelease.Request, alone bool) error {
	switch {
	case q.Mode == writelease.Replace && a.empties():
		if !alone { // the truncation is of the version that is the newest now
			f.lease.CaughtUp(false)
			if err := f.catchUpToLease(ctx, a); err != nil {
				return err
			}
		}
		f.setEmptied(a.by.h)
	case q.Mode == writelease.Replace && a.writesHead():
		if f.showsRival() {
			f.pages.Misplaced(true)
			if err := f.setSize(a.by, 0); err != nil {
				return err
			}
		}
		f.lease.SetStage(leasing.Replacing)
	case q.Mode == writelease.Replace, f.lease.Is(leasing.InPlace), a.kind == accessOpen:
	case a.changes() || !alone:
		f.lease.SetStage(leasing.InPlace)
	}
	if a.kind == accessAppend && !alone && f.pages.Mappable() { // the lease covers no pages
		f.pages.Outdated()
	}
	return nil
}

// locateLeased finds the newest version after a grant. io is held.
func (f *changeable) locateLeased(ctx context.Context) (*client.Attr, error) {
	newest, err := f.newest(ctx)
	if err != nil {
		return nil, err
	}
	return newest, f.lease.Located(ctx, idOf(newest), f.id, f.state.unpublished())
}

// catchUpToLease moves the content to the newest version. The kernel's pages stay: those of bytes that other holders
// have changed were dropped when the mount gave these up. io is held.
func (f *changeable) catchUpToLease(ctx context.Context, a access) error {
	newest, err := f.locateLeased(ctx)
	if err != nil {
		return err
	}
	defer f.pages.KeepLeased()()
	switch {
	case !isRegular(newest):
	case newest.ID == f.id:
		if a.located != nil {
			*a.located = *newest
		}
	case f.isPlaceholder():
		_, err = f.resolvePlaceholder(ctx)
	case !f.mayAdopt(newest):
		err = f.adoptionError()
	case f.state.unpublished():
		err = f.rebase(newest, f.reliesOnLock())
	default:
		f.follow(newest, f.isLocked())
	}
	if isUnmergeable(err) && f.state.unpublished() {
		return f.giveUp(err, f.id != 0)
	}
	f.lease.CaughtUp(err == nil)
	return err
}

// renewLease replaces or ends a lease that no longer protects the file. io is held, and may be released meanwhile.
func (f *changeable) renewLease(ctx context.Context, locked pagecache.Range) error {
	if err := f.secureLease(ctx); err != nil || !f.lease.Exists() {
		return err
	}
	s := f.lease.Position(f.id)
	switch isOnFile := f.id == 0 || s.File == f.first; {
	case s.Dir == f.info().at.dir && isOnFile:
		return nil
	case !f.lease.Is(leasing.InPlace):
		if err := f.checkRank(ctx); err != nil || !f.lease.Exists() {
			return err
		}
		return f.transferLease(ctx, writelease.Replace)
	case f.state.unpublished() && s.Rights.IsAll():
		return f.transferLease(ctx, writelease.Write)
	}
	return f.surrender(locked)
}

// transferLease takes a new lease for the changes. io is held while it waits: nobody can be waiting for that lease.
func (f *changeable) transferLease(ctx context.Context, m writelease.Mode) error {
	if err := f.lease.Transfer(ctx, f.nextLease(), m, f.checkUnchanged); err != nil {
		return err
	}
	return f.secureLease(ctx)
}

// surrender publishes the changes, and ends the lease after the kernel has dropped the pages, except for those that the
// caller's request has locked. io is held, and is released meanwhile.
func (f *changeable) surrender(locked pagecache.Range) error {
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

// secureLease deals with a lease that is known to be superseded or lost. After an eviction it takes another one for the
// unpublished changes, or gives them up. io is held.
func (f *changeable) secureLease(ctx context.Context) error {
	mode := writelease.Write
	switch s := f.lease.State(); {
	case s.Superseded && f.lease.Is(leasing.Undecided): // for an earlier replacement under the same lease
		return f.transferLease(ctx, writelease.Replace)
	case s.Superseded:
		f.supersede()
		return nil
	case !s.Lost:
		return nil
	case !f.lease.Is(leasing.InPlace):
		mode = writelease.Replace
	case f.id != 0 && f.changes.OnlyAppends():
		mode = writelease.Append
	}
	f.endTurn() // the holders that it recalls need one
	// The check comes first, too, so that it recalls nobody in vain.
	if err := f.checkUnchanged(ctx); err != nil || !f.hasName() || !f.lease.Exists() {
		return err
	}
	return f.transferLease(ctx, mode)
}

// checkUnchanged gives the changes up if they conflict with a version that was published without their lease.
func (f *changeable) checkUnchanged(ctx context.Context) error {
	if !f.state.unpublished() {
		f.lease.End()
		return nil
	}
	newest, err := f.newest(ctx)
	yields := f.lease.Is(leasing.Undecided) && !f.overwrites
	commutes := f.changes.OnlyAppends() || yields
	if newest == nil || f.lease.MayReplace(newest.ID) || commutes {
		return err
	}
	return f.giveUp(f.leaseLostError(), f.id != 0)
}

// showsRival reports whether a file that was empty when it was truncated has followed another replacement since.
func (f *changeable) showsRival() bool {
	return f.lease.Is(leasing.Undecided) && !f.state.unpublished() && f.body.Size() > 0
}

// checkRank finds out whether a replacement that began later has been published. io is held.
func (f *changeable) checkRank(ctx context.Context) error {
	if !f.lease.Is(leasing.Replacing) || !f.lease.HasRivals() {
		return nil
	}
	s, err := f.lease.Refresh(ctx, false)
	if s.Superseded {
		f.supersede()
	}
	return err
}

// supersede ends a replacement that has lost to another mount's. Its programs go on with a file of their own, unless
// they have closed it. io is held.
func (f *changeable) supersede() {
	isOpen := f.writers.AnyUnclosed((*Handle).hasEmptied)
	if f.lease.Is(leasing.Replacing) && (f.state.unpublished() || isOpen) {
		f.loseName(claim.Superseded, causeSuperseded)
	} else {
		f.lease.End()
	}
}

// mergesExactly reports whether a newer version is that of another lease holder, whose changes are disjoint from the
// unpublished ones. If nobody else can have had a right, its mount takes no leases. io is held.
func (f *changeable) mergesExactly() bool {
	s := f.lease.Position(f.id)
	excludesAll := s.Rights.IsAll() || f.lease.Is(leasing.InPlace) && f.changes.Discards()
	return f.lease.Exists() && (s.Behind || !excludesAll)
}

// notePublished follows the publish of a version. A replacement ends here, unless it has rivals. io is held.
func (f *changeable) notePublished() {
	f.lease.Published(f.id, f.info().at.name)
	if !f.lease.Exists() && f.pages.Mappable() && f.fs.writeLeases() != nil { // no lease covers them
		f.pages.Outdated()
	}
	if f.lease.Is(leasing.Replacing) && f.lease.HasRivals() && f.writers.Unclosed() > 0 {
		if s, err := f.lease.Refresh(f.fs.ctx, false); err != nil || s.Rivals || s.Superseded {
			return
		}
	}
	f.lease.SetStage(leasing.InPlace)
}

// competes reports whether the file is a replacement beside others, and so follows no version. It notices when one of
// them has won. io is held.
func (f *changeable) competes(ctx context.Context) (bool, error) {
	if s := f.info(); !f.lease.HasRivals() || !s.HasName() || s.id == 0 || f.err != nil {
		return false, nil
	}
	if f.lease.Is(leasing.Undecided) {
		return f.state.unpublished(), nil
	}
	a, err := f.locate(ctx)
	if a != nil && a.ID != f.id && a.ID != f.outranks {
		if err = f.checkRank(ctx); err == nil {
			f.outranks = a.ID
		}
	}
	return f.lease.Is(leasing.Replacing) && (f.state.unpublished() || f.writers.Unclosed() > 0), err
}
