package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/pagecache"
)

// maxWideRecalls is after how many recalls a mount no longer asks for all bytes up to the next holder's. Ranks that
// write interleaved parts would recall each other for every write.
const maxWideRecalls = 2

// checkLease also brings the content up to date, once the lease covers the access.
func (f *changeable) checkLease(ctx context.Context, a access) (*writelease.Request, error) {
	if f.lease.Load() == nil && !f.takesLease(a) {
		return nil, nil
	}
	for f.err == nil && f.hasName() {
		if err := f.renewLease(ctx, a.pages); err != nil || !f.hasName() {
			return nil, err
		}
		l := f.lease.Load()
		if l == nil {
			l = f.nextLease()
			f.setLease(l)
		}
		s, q := f.leaseState(), f.requestFor(a)
		var err error
		switch covered := f.covers(s, q, a); {
		case !covered && len(s.Rights.Ranges) >= writelease.MaxRanges:
			err = f.surrender(a.pages)
		case !covered:
			return f.widen(q, s.Rights), nil
		case !s.Trusted && !f.state.unpublished(): // later changes rely on the fence instead
			err = l.Refresh(ctx)
		case f.behind && f.needsNewest(a, q):
			err = f.catchUpToLease(ctx)
		case f.unlocated:
			_, err = f.locateLeased(ctx)
		case f.changes.Full() && f.state.unpublished() && !s.Rights.IsAll() && f.stage == inPlace:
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

// leaseState returns the state of the lease, which must exist, and notes its new grants. io is held.
func (f *changeable) leaseState() registration.LeaseState {
	s := f.lease.Load().State()
	if s.Grants != f.grants {
		f.grants = s.Grants
		f.behind = s.Target != f.id
		f.unlocated = f.behind
	}
	return s
}

// requestFor returns the least request that covers an access. io is held.
func (f *changeable) requestFor(a access) writelease.Request {
	stage := f.stageFor(a.by.h)
	beginsCopy := a.empties() && a.by.h != nil && !a.by.h.appends() && !a.by.h.byName
	preallocates := a.kind == accessExtend && !f.showsRival() || a.resizes() && !a.empties() && !f.hasRivals()
	switch {
	case f.isPlaceholder() && !beginsCopy:
		return writelease.Whole(writelease.Write)
	case a.kind == accessOpen:
		return writelease.Whole(writelease.None)
	case beginsCopy, stage == replacing, stage == undecided && (a.writesHead() || preallocates):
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
func (f *changeable) covers(s registration.LeaseState, q writelease.Request, a access) bool {
	switch {
	case s.Grants == 0:
		return false
	case q.Mode == writelease.Replace && a.writesHead():
		return mayReplace(f.lease.Load(), s)
	}
	return q.Mode == writelease.None || s.Rights.Covers(q)
}

// widen sets how far the grant of a request may extend. After some recalls that is as far again as the mount has
// written in sequence, so a rank asks a logarithmic number of times for a large part.
func (f *changeable) widen(q writelease.Request, held writelease.Rights) *writelease.Request {
	q.End = max(q.End, q.Start+1)
	q.Limit = writelease.End
	q.Continues = q.Mode == writelease.Write && f.split.possible && f.split.last.To == q.Start && q.Start > 0
	if q.Mode == writelease.Write && f.recalls >= maxWideRecalls {
		q.Limit = q.End + min(held.RunBefore(q.Start), writelease.End-q.End)
	}
	return &q
}

// needsNewest reports whether an access depends on what other mounts have published. More writes beside unpublished
// ones do not, and wait for the one replay before the publish. So a rank's stream stays a stream. io is held.
func (f *changeable) needsNewest(a access, q writelease.Request) bool {
	switch {
	case q.Mode == writelease.Replace:
		return a.empties()
	case a.kind == accessOpen:
		return f.stage == inPlace
	case !f.state.unpublished() || f.stage != inPlace || f.id == 0:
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
			f.behind = true
			if err := f.catchUpToLease(ctx); err != nil {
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
		f.setStage(replacing)
	case q.Mode == writelease.Replace, f.stage == inPlace, a.kind == accessOpen:
	case a.changes() || !alone:
		f.setStage(inPlace)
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
	if newest != nil && f.unlocated {
		if err := f.setLeasedOn(ctx, newest.ID); err != nil {
			return nil, err
		}
		f.behind = f.behind || newest.ID != f.id // an open may have caught up with an older one since the grant
	}
	f.unlocated = false
	return newest, nil
}

// setLeasedOn records the version that a lookup has found after a grant, unless the mount was evicted before the
// lookup's answer. io is held.
func (f *changeable) setLeasedOn(ctx context.Context, version eggs.InodeID) error {
	if l := f.lease.Load(); l != nil && (l.State().Lost || !l.State().Trusted) {
		if lost, err := isLost(ctx, l); lost || err != nil {
			return err
		}
	}
	f.leasedOn = version
	return nil
}

// catchUpToLease moves the content to the newest version. The kernel's pages stay: those of bytes that other holders
// have changed were dropped when the mount gave these up. io is held.
func (f *changeable) catchUpToLease(ctx context.Context) error {
	newest, err := f.locateLeased(ctx)
	if err != nil {
		return err
	}
	defer f.pages.KeepLeased()()
	switch {
	case !isRegular(newest) || newest.ID == f.id:
	case f.isPlaceholder():
		_, err = f.resolvePlaceholder(ctx)
	case !f.mayAdopt(newest):
		err = f.adoptionError()
	case f.state.unpublished():
		err = f.rebase(newest, f.lockedChange || f.isLocked())
	default:
		f.follow(newest, f.isLocked())
	}
	if isUnmergeable(err) && f.state.unpublished() {
		return f.giveUp(err, f.id != 0)
	}
	f.behind = err != nil
	return err
}

// renewLease replaces or ends a lease that no longer protects the file. io is held, and may be released meanwhile.
func (f *changeable) renewLease(ctx context.Context, locked pagecache.Range) error {
	if err := f.secureLease(ctx); err != nil || f.lease.Load() == nil {
		return err
	}
	s := f.leaseState()
	isOnFile := f.id == 0 || s.File == f.first
	switch {
	case s.Dir == f.info().at.dir && isOnFile:
		return nil
	case f.stage != inPlace:
		if err := f.checkRank(ctx); err != nil || f.lease.Load() == nil {
			return err
		}
		return f.moveLease(ctx, writelease.Replace)
	case f.state.unpublished() && s.Rights.IsAll():
		return f.moveLease(ctx, writelease.Write)
	}
	return f.surrender(locked)
}

// moveLease replaces the lease of a file that has moved. The old lease must have held until the new one is granted:
// after an eviction that the mount has not noticed, others may have written the file. io is held.
func (f *changeable) moveLease(ctx context.Context, m writelease.Mode) error {
	old, next := f.lease.Load(), f.nextLease()
	if err := f.acquireNext(ctx, next, m); err != nil {
		return err
	}
	lost, err := isLost(ctx, old)
	if !lost && err == nil && !old.State().Superseded {
		f.setLease(next)
		next.Resume()
		return nil
	}
	next.End()
	if err != nil {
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
	if l := f.lease.Swap(nil); l != nil {
		defer l.End()
	}
	f.endLease()
	defer f.fs.Pages().Waits.Add(f.node, locked, 0, nil)()
	f.dropLeasedPages(pagecache.All)
	return nil
}

// secureLease deals with a lease that is known to be superseded or lost. io is held.
func (f *changeable) secureLease(ctx context.Context) error {
	l := f.lease.Load()
	if l == nil {
		return nil
	}
	switch s := l.State(); {
	case s.Superseded && f.stage == undecided: // for an earlier replacement under the same lease
		return f.transferLease(ctx, f.nextLease(), writelease.Replace)
	case s.Superseded:
		f.supersede()
	case !s.Lost:
	case f.state.unpublished():
		return f.retakeLease(ctx)
	default:
		f.endLease()
	}
	return nil
}

// retakeLease takes a lease again for unpublished changes, after an eviction. It gives them up if they may overwrite
// what another mount has written since. io is held.
func (f *changeable) retakeLease(ctx context.Context) error {
	f.endTurn() // the holders that it recalls need one
	mode := writelease.Write
	if f.stage != inPlace {
		mode = writelease.Replace
	} else if f.id != 0 && f.changes.OnlyAppends() {
		mode = writelease.Append
	}
	if err := f.checkUnchanged(ctx); err != nil || !f.hasName() { // first, so that it recalls nobody in vain
		return err
	}
	if err := f.transferLease(ctx, f.nextLease(), mode); err != nil {
		return err
	}
	f.retaken = true
	err := f.checkUnchanged(ctx)
	if l := f.lease.Load(); err != nil && l != nil {
		l.End() // the next call checks again
	}
	return err
}

// checkUnchanged gives the changes up if they conflict with a version that was published without their lease.
func (f *changeable) checkUnchanged(ctx context.Context) error {
	newest, err := f.newest(ctx)
	yields := f.stage == undecided && !f.overwrites
	commutes := f.changes.OnlyAppends() || yields
	if newest == nil || newest.ID == f.leasedOn || commutes {
		return err
	}
	return f.giveUp(f.leaseLostError(), f.id != 0)
}

// hasRivals reports whether the file is or may become a replacement, and other mounts may have one too. io is held.
func (f *changeable) hasRivals() bool {
	l := f.lease.Load()
	return f.stage != inPlace && l != nil && !l.State().Rights.IsAll()
}

// showsRival reports whether a file that was empty when it was truncated has followed another replacement since.
func (f *changeable) showsRival() bool {
	return f.stage == undecided && !f.state.unpublished() && f.body.Size() > 0
}

// checkRank finds out whether a replacement that began later has been published. io is held.
func (f *changeable) checkRank(ctx context.Context) error {
	if f.stage != replacing || !f.hasRivals() {
		return nil
	}
	l := f.lease.Load()
	err := l.Refresh(ctx)
	if l.State().Superseded {
		f.supersede()
	}
	return err
}

// supersede ends a replacement that has lost to another mount's. Its programs go on with a file of their own, unless
// they have closed it. io is held.
func (f *changeable) supersede() {
	isOpen := f.writers.AnyUnclosed((*Handle).hasEmptied)
	if f.stage == replacing && (f.state.unpublished() || isOpen) {
		f.loseName(claim.Superseded, causeSuperseded)
	} else {
		f.endLease()
	}
}

// mergesExactly reports whether a newer version is that of another lease holder, whose changes are disjoint from the
// unpublished ones. If nobody else can have had a right, its mount takes no leases. io is held.
func (f *changeable) mergesExactly() bool {
	if f.lease.Load() == nil {
		return false
	}
	excludesAll := f.leaseState().Rights.IsAll() || f.stage == inPlace && f.changes.Discards()
	return f.behind || !excludesAll
}

// notePublished follows the publish of a version. A replacement ends here, unless it has rivals. io is held.
func (f *changeable) notePublished() {
	f.leasedOn, f.recalls = f.id, 0
	l := f.lease.Load()
	if l == nil {
		if f.pages.Mappable() && f.fs.writeLeases() != nil { // no lease covers them
			f.pages.Outdated()
		}
		return
	}
	l.Linked(f.id, f.info().at.name)
	competes := f.stage == replacing && f.hasRivals() && f.writers.Unclosed() > 0
	if competes && (l.Refresh(f.fs.ctx) != nil || l.State().Rivals || l.State().Superseded) {
		return
	}
	f.setStage(inPlace)
}

// competes reports whether the file is a replacement beside others, and so follows no version. It notices when one of
// them has won. io is held.
func (f *changeable) competes(ctx context.Context) (bool, error) {
	if s := f.info(); !f.hasRivals() || !s.HasName() || s.id == 0 || f.err != nil {
		return false, nil
	}
	if f.stage == undecided {
		return f.state.unpublished(), nil
	}
	a, err := f.locate(ctx)
	if a != nil && a.ID != f.id && a.ID != f.outranks {
		if err = f.checkRank(ctx); err == nil {
			f.outranks = a.ID
		}
	}
	return f.stage == replacing && (f.state.unpublished() || f.writers.Unclosed() > 0), err
}
