package vfs

import (
	"context"
	"errors"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

var errLeaseLost = eggs.E("", eggs.Conflict,
	"this mount was evicted, and another one has written or replaced the file since")

// access is what a request is about to do to the content.
type access struct {
	kind     accessKind
	off, end int64 // both are the new size for accessResize and accessExtend
	by       requester
	pages    pagecache.Range // that the kernel may keep locked until the request is answered
	// located may be nil. It receives the file's own version if the access looks that up.
	located *client.Attr
}

type accessKind uint8

const (
	accessOpen accessKind = iota // it needs no right, and takes all if the mount is alone
	accessRead
	accessWrite
	accessAppend
	accessZero
	accessResize
	accessExtend // it never shortens the file
)

func (a access) changes() bool    { return a.kind > accessRead }
func (a access) empties() bool    { return a.kind == accessResize && a.end == 0 }
func (a access) resizes() bool    { return a.kind == accessResize || a.kind == accessExtend }
func (a access) writesHead() bool { return a.kind == accessWrite && a.off == 0 }

// writeAccess returns the access of a WRITE request. The kernel may lock its last page.
func writeAccess(by requester, off int64, n int, appends bool) access {
	a := access{kind: accessWrite, off: off, end: off + int64(n), by: by}
	a.pages = pagecache.PagesOf(a.end-1, a.end)
	if appends {
		a.kind = accessAppend
	}
	return a
}

// writeLeases returns the table of write leases, or nil if the backend cannot write.
func (fs *FS) writeLeases() *registration.Table { return fs.client.WriteLeases() }

// authorize returns when the lease covers an access, and the content is as new as that needs. io is held, and is
// released while it waits for other mounts.
func (f *file) authorize(ctx context.Context, a access) error {
	if a.changes() {
		if err := f.continueSynced(ctx); err != nil {
			return err
		}
	}
	if a.end < a.off || f.fs.writeLeases() == nil { // the spool refuses an offset that overflows
		return nil
	}
	for s := f.info(); f.err == nil && s.HasName() && !s.ended; s = f.info() {
		q, err := f.checkLease(ctx, a)
		if q != nil {
			q.UID, q.ReadOnly = a.by.UID, a.kind == accessRead && !a.by.h.mayWrite()
			err = f.acquire(ctx, *q, a)
		}
		switch {
		case err != nil && !f.hasLeft(ctx, s.at.dir, err):
			return f.accessError(ctx, a, err)
		case err == nil && q == nil:
			return nil
		}
	}
	return nil
}

// hasLeft reports whether a lease has failed because its directory is removed, and the file had been moved out of that.
// The file then has its new name. io is held.
func (f *file) hasLeft(ctx context.Context, dir eggs.InodeID, failure error) bool {
	kind := eggs.KindOf(failure)
	mayBeRemoved := (kind == eggs.ReadOnly || kind == eggs.NotExist) && !errors.Is(failure, registration.ErrRefused)
	return mayBeRemoved && f.err == nil && f.followName(ctx) == nil && f.hasName() && f.info().at.dir != dir
}

// checkLease returns the request that an access still needs, or nil. io is held, and may be released meanwhile.
func (f *file) checkLease(ctx context.Context, a access) (*writelease.Request, error) {
	if f.isChangeable() {
		return f.checkRanges(ctx, a)
	}
	return f.checkSoleWriter(ctx, a)
}

// authorizeWrite is authorize for a WRITE request. The writeback of a changeable file's mapping takes no lease, since a
// recall waits for it. io is held.
func (f *file) authorizeWrite(a access, writeback bool) error {
	if err := f.continueSynced(f.fs.ctx); err != nil {
		return err
	}
	if writeback && f.isChangeable() {
		if f.lease.Is(leasing.Undecided) {
			f.lease.SetStage(leasing.InPlace)
		}
		return nil
	}
	if a.kind == accessAppend && a.off != f.body.Size() && f.fs.procs.OverridesAppend(a.by.PID) {
		a.kind = accessWrite
	}
	if f.claim.Now().Naming == claim.Postponed && a.end > f.fs.config.Limits.FileMemory {
		if err := f.announce(); err != nil {
			return err
		}
	}
	return f.authorize(f.fs.ctx, a)
}

// authorizeRead is authorize for a READ request. All handles share the kernel's pages, so all need the lease while one
// is open for reading and writing. io must not be held.
func (f *file) authorizeRead(by requester, off int64, n int) error {
	if !f.isChangeable() || !f.pages.Mappable() {
		return nil
	}
	f.io.Lock()
	defer f.io.Unlock()
	end := off + int64(n)
	a := access{kind: accessRead, off: off, end: end, by: by, pages: pagecache.PagesOf(off, end)}
	defer f.pages.Reading(a.pages)
	return f.authorize(f.fs.ctx, a)
}

// acquire waits for rights. io is held, and is released meanwhile, so that the mount can answer recalls.
func (f *file) acquire(ctx context.Context, q writelease.Request, a access) error {
	l := f.lease.Lease()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer f.fs.Pages().Waits.Add(f.node, a.pages, a.by.PID, cancel)()
	f.io.Unlock()
	err := l.Acquire(ctx, q)
	f.io.Lock()
	if err == nil {
		l.Resume()
	}
	return err
}

// accessError returns the error of an access that has got no lease, or nil if it needs none after all. io is held.
func (f *file) accessError(ctx context.Context, a access, err error) error {
	if f.lease.Is(leasing.Undecided) {
		f.lease.SetStage(leasing.Undecided)
	}
	at, kind := f.info().at, eggs.KindOf(err)
	switch refused := errors.Is(err, registration.ErrRefused); {
	case f.err != nil:
		return f.err
	case refused && kind == eggs.ReadOnly:
		f.fs.explainWriteOnce(a.by.Caller, at, "cannot be written by several mounts, as MPI-IO or a shared log needs")
		err = registration.ErrRefused
	case refused && a.kind == accessRead && !a.by.h.mayWrite(): // it reads the published version
		f.pages.Outdated()
		return nil
	case refused, isOutage(err), kind == eggs.Canceled:
	case kind == eggs.Evicted: // locks are lost, which fences all changes in the directory
		return nil
	case !a.changes(): // this mount can no longer write the file, and reads it like any other
		return nil
	case f.followName(f.fs.ctx) == nil && !f.hasName(): // its directory is removed
		return nil
	}
	err = &eggs.Error{Op: "fuse.lease", Inode: at.dir, Name: at.name, Kind: kind, Err: err}
	if a.changes() && !f.isChangeable() && f.state.unpublished() && ctx.Err() == nil {
		return f.failWrite(err)
	}
	return err
}

// stageFor returns the stage in which a handle, which may be nil, finds the file. A file without changes becomes a
// replacement only through a handle that has emptied it. io is held.
func (f *file) stageFor(h *Handle) leasing.Stage {
	if f.state.unpublished() || h != nil && h.emptied {
		return f.lease.History().Stage
	}
	return leasing.InPlace
}

// setEmptied follows a truncation to nothing that may begin a replacement. h may be nil. io is held.
func (f *file) setEmptied(h *Handle) {
	f.lease.SetStage(leasing.Undecided)
	if h != nil {
		h.emptied = true
	}
}

// leaseKindIn returns the kind of the leases that mounts take in a directory.
func (fs *FS) leaseKindIn(dir eggs.InodeID) writelease.Kind {
	if changeable, _ := fs.mayChange(fs.ctx, dir); changeable { // the request for the lease meets an outage too
		return writelease.Changeable
	}
	return writelease.WriteOnce
}

// newLease returns a lease without rights on the file with an id under its present name. io is held.
func (f *file) newLease(id eggs.InodeID, creates, byName bool) *registration.Lease {
	at, kind := f.info().at, writelease.WriteOnce
	if f.isChangeable() {
		kind = writelease.Changeable
	}
	return f.fs.writeLeases().NewLease(registration.LeaseTarget{
		Kind: kind, Dir: at.dir, Name: at.name, File: id, Creates: creates, ByName: byName, Reserved: f.isExclusive(),
	}, leaseHolder{f})
}

// nameLease adds to next the lease under which the file is linked. Write-behind skips the fence, so it needs a lease
// that is trusted and has no rivals. io is held.
func (f *file) nameLease(next *client.Succession) {
	var link *writelease.Link
	if l := f.lease.Lease(); l != nil {
		s := l.State()
		if s.Dir == f.info().at.dir {
			link = l.Link()
			link.First, link.InPlace = uint64(next.First), f.lease.History().Written && f.lease.Is(leasing.InPlace)
		}
		next.MayDefer = next.MayDefer && s.Delegated && s.Trusted && !s.Lost
	} else if f.claim.Now().Intent == claim.Rename && f.fs.writeLeases() != nil {
		link = &writelease.Link{}
	}
	next.Link = &client.VersionLink{Lease: link}
}

// afterLostRace follows a link that was refused. If its condition holds, the lease may have ended. io is held.
func (f *file) afterLostRace(next *client.Succession) error {
	if !f.lease.Exists() {
		return nil
	}
	e, err := f.fs.entryAt(f.fs.ctx, f.info().at)
	switch {
	case err != nil:
		return err
	case e.Target != next.Replaces:
		return f.endReservationIfTaken(f.fs.ctx)
	}
	_, err = f.lease.Refresh(f.fs.ctx, true)
	return err
}

// endReservationIfTaken treats a file that was created with O_EXCL like any other, if another file has its name and its
// lease has held. The name was then taken as it may be on a local disk, and no exclusive operation has won it twice. io
// is held.
func (f *file) endReservationIfTaken(ctx context.Context) error {
	at := f.info().at
	if !f.isExclusive() || f.lease.History().Retaken {
		return nil
	}
	e, err := f.fs.entryAt(ctx, at)
	if err != nil {
		return err
	}
	if s, err := f.lease.Refresh(ctx, e.Target != 0); err != nil || s.Lost || e.Target == 0 && s.Version == 0 {
		return err
	}
	return f.retarget(ctx, at, false)
}

// loseName makes the file an orphan whose content is kept as a version of the name. io is held.
func (f *file) loseName(how claim.Standing, cause string) {
	if f.body.Size() > 0 && f.state.unpublished() {
		f.fs.log.Warn("an open file will not be published, and is kept for 'eggs undelete PATH': "+cause,
			"path", f.path())
	}
	f.becomeOrphan(how)
	f.lease.End()
	f.unreserve()
}

const (
	causeSuperseded = "another mount has begun to replace it later"
	causeMovedAway  = "another client has moved it, and this mount has not found it"
	causeDisplaced  = "another client has removed it, or has given its name to another file"
)

// verifyName makes sure that an unpublished file still has the name by which a lookup has found it. Otherwise the next
// program would write to a file that is never published. It reports whether it has. io must not be held.
func (f *file) verifyName(ctx context.Context, at dentry) bool {
	leased := f.lease.State()
	if leased.Dir == 0 { // it has no lease
		return true
	}
	if leased.Kind != writelease.WriteOnce { // it is new, so its name is free
		leased.File = 0
	}
	e, err := f.fs.entryAt(ctx, at)
	mayHaveMoved := e.Target == 0 && (!leased.Rights.IsAll() || !leased.Creates) // after a rival's publish
	if err != nil || e.Target == leased.File && !mayHaveMoved {
		return true
	}
	_ = f.updateName() // the publish finds out otherwise
	s := f.info()
	return s.HasName() && s.at == at && s.visibility != toNobody
}

// notePublished follows the publish of a version. The lease of a write-once file ends here. So does the stage of a
// replacement, unless it has rivals. io is held.
func (f *file) notePublished() {
	f.lease.Published(f.id, f.info().at.name)
	if !f.isChangeable() {
		f.lease.End()
		return
	}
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
