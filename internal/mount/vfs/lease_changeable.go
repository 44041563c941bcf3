package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/leasing"
)

// checkRanges is checkLease for a changeable file, whose mounts lease ranges of it. Once the lease covers the access,
// it brings the content up to date.
func (f *file) checkRanges(ctx context.Context, a access) (*writelease.Request, error) {
	if !f.lease.Exists() && !f.takesLease(a) {
		return nil, nil
	}
	for f.err == nil && f.hasName() {
		if err := f.renewLease(ctx, a.pages); err != nil || !f.hasName() {
			return nil, err
		}
		if !f.lease.Exists() {
			l, err := f.nextLease(ctx)
			if err != nil {
				return nil, err
			}
			f.lease.Begin(l)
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
func (f *file) takesLease(a access) bool {
	if f.id == 0 {
		return f.isPlaceholder() && a.changes()
	}
	return !f.state.unpublished() || !f.changes.BeganEmpty()
}

// requestFor returns the least request that covers an access. io is held.
func (f *file) requestFor(a access) writelease.Request {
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
func (f *file) covers(s leasing.Position, q writelease.Request, a access) bool {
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
func (f *file) needsNewest(a access, q writelease.Request) bool {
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
func (f *file) beginAccess(ctx context.Context, a access, q writelease.Request, alone bool) error {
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
func (f *file) locateLeased(ctx context.Context) (*client.Attr, error) {
	newest, err := f.newest(ctx)
	if err != nil {
		return nil, err
	}
	return newest, f.lease.Located(ctx, idOf(newest), f.id, f.state.unpublished())
}

// catchUpToLease moves the content to the newest version. The kernel's pages stay: those of bytes that other holders
// have changed were dropped when the mount gave these up. io is held.
func (f *file) catchUpToLease(ctx context.Context, a access) error {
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

// showsRival reports whether a file that was empty when it was truncated has followed another replacement since.
func (f *file) showsRival() bool {
	return f.lease.Is(leasing.Undecided) && !f.state.unpublished() && f.body.Size() > 0
}

// mergesExactly reports whether a newer version is that of another lease holder, whose changes are disjoint from the
// unpublished ones. If nobody else can have had a right, its mount takes no leases. io is held.
func (f *file) mergesExactly() bool {
	s := f.lease.Position(f.id)
	excludesAll := s.Rights.IsAll() || f.lease.Is(leasing.InPlace) && f.changes.Discards()
	return f.lease.Exists() && (s.Behind || !excludesAll)
}

// competes reports whether the file is a replacement beside others, and so follows no version. It notices when one of
// them has won. io is held.
func (f *file) competes(ctx context.Context) (bool, error) {
	if s := f.info(); !f.lease.HasRivals() || !s.HasName() || s.id == 0 || f.err != nil {
		return false, nil
	}
	if f.lease.Is(leasing.Undecided) {
		return f.state.unpublished(), nil
	}
	a, err := f.locate(ctx)
	if a != nil && a.ID != f.id && a.ID != f.others.outranks {
		if err = f.checkRank(ctx); err == nil {
			f.others.outranks = a.ID
		}
	}
	return f.lease.Is(leasing.Replacing) && (f.state.unpublished() || f.writers.Unclosed() > 0), err
}
