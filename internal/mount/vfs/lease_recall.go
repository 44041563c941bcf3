package vfs

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
)

// leaseHolder implements registration.LeaseHolder, which documents the methods.
type leaseHolder struct{ f *file }

func (h leaseHolder) Recall(l *registration.Lease, q writelease.Request) error {
	f := h.f
	f.fs.unsettled.settleFile(f)
	f.io.Lock()
	defer f.io.Unlock()
	switch {
	case f.lease.Load() != l || f.fs.ctx.Err() != nil: // it is about to end
		return eggs.Unavailable
	case f.err != nil || !f.info().linked && f.orphan != movedAway:
		f.endLease()
		return nil
	case q.Mode == writelease.Follow:
		return f.followMove(dentry{q.ToDir, q.ToName})
	case l.State().Creates && f.deniesWriting(q.UID):
		return eggs.Permission
	}
	return f.mode().onRecall(l, q)
}

func (h leaseHolder) Announce() {
	h.f.io.Lock()
	defer h.f.io.Unlock()
	if err := h.f.announceBeforeStream(); err != nil {
		h.f.fs.log.Warn("other mounts will not find a new file before it is published",
			"path", h.f.fs.describe(h.f.info().at), "err", err)
	}
}

// Lost leaves the changes to the next access or publish.
func (h leaseHolder) Lost() {
	if f := h.f; f.isChangeable() && f.mappable.Load() {
		f.inode.pages.stale.Store(true)
		f.fs.invalidateStale(f.inode)
	}
}

// deniesWriting reports whether a user could not open the new file for writing, whatever that user's groups are.
func (f *file) deniesWriting(uid uint32) bool {
	a := f.currentAttr()
	return uid != 0 && uid != a.UID && a.Mode&0o022 == 0
}

// onRecall never publishes.
func (f writeOnce) onRecall(l *registration.Lease, q writelease.Request) error {
	switch {
	case !f.written:
		l.Restrict(writelease.Whole(writelease.Write), 0)
		l.SetBegun(0)
	case f.stage == replacing && q.Mode == writelease.Replace:
		l.Restrict(q, 0)
	default:
		return eggs.ReadOnly
	}
	return nil
}

// onRecall publishes only if the other mount needs unpublished bytes.
func (f *changeable) onRecall(l *registration.Lease, q writelease.Request) error {
	for start := time.Now(); f.awaitsLineEnd(nil, start); {
		pause(&f.io)
	}
	if q.Mode == writelease.Replace && f.stage != inPlace && (f.state.unpublished() || f.hasEmptier()) {
		l.Restrict(q, 0)
		return nil
	}
	if err := f.checkRank(f.fs.ctx); err != nil {
		return eggs.Unavailable
	}
	if f.stage == replacing && f.hasRivals() && l.State().Outranked { // this recall publishes the later replacement
		f.supersede()
	}
	if f.lease.Load() != l {
		return eggs.Unavailable
	}
	held := l.State().Rights
	if len(held.Ranges) >= writelease.MaxRanges || held.Shared == writelease.Replace {
		q = writelease.Whole(writelease.Write)
	}
	until := int64(writelease.End)
	if f.state.unpublished() && !f.conflictsWith(q) {
		until = f.changes.Next(q.End)
	}
	if err := f.publishFor(q); err != nil {
		return err
	}
	f.setStage(inPlace)
	l.Restrict(q, until)
	if q.Mode == writelease.Read {
		return nil
	}
	f.recalls++
	f.dropLeasedPages(byteRange{q.Start, until})
	return f.publishFor(q) // the kernel may have written pages of a mapping back
}

// hasEmptier reports whether a handle that has emptied the file is still open. io is held.
func (f *changeable) hasEmptier() bool {
	for _, h := range f.writable {
		if h.emptied {
			return true
		}
	}
	return false
}

// conflictsWith reports whether another mount's request concerns the unpublished changes. io is held.
func (f *changeable) conflictsWith(q writelease.Request) bool {
	switch {
	case f.id == 0 || f.stage != inPlace || f.changes.Full() || q.Mode == writelease.Replace:
		return true
	case q.Mode == writelease.Append:
		return !f.changes.OnlyAppends()
	}
	return f.changes.Appends() || f.changes.Next(q.Start) < q.End
}

// publishFor publishes the changes if they conflict with a request. It returns the answer to the recall if they stay
// unpublished. io is held.
func (f *changeable) publishFor(q writelease.Request) error {
	if f.err != nil || !f.state.unpublished() || !f.conflictsWith(q) {
		return nil
	}
	err := f.keepStream()
	if err == nil {
		err = f.commit()
	}
	switch {
	case err == nil || f.err != nil || !f.info().linked: // a loss is reported to the file's writers
		return nil
	case isOutage(err):
		return eggs.Unavailable
	}
	return eggs.IO
}

// followMove takes the lease to the directory to which the file has been moved, probably under the name to. io is held.
func (f *file) followMove(to dentry) error {
	l := f.lease.Load()
	err := f.mode().followLease(f.fs.ctx, to)
	if f.err != nil || !f.info().linked {
		f.endLease()
	}
	switch {
	case f.lease.Load() != l:
		return nil
	case isOutage(err):
		return eggs.Unavailable
	}
	return eggs.Busy
}

func (f *changeable) followLease(ctx context.Context, to dentry) error {
	if err := f.findRivalsFile(ctx); err != nil || f.identity() == 0 {
		return err
	}
	a, err := f.fs.lookupVersion(ctx, to, f.identity())
	if a != nil {
		f.link(homeOf(a, to))
	} else if err == nil {
		_, err = f.locate(ctx)
	}
	if err != nil || !f.info().linked {
		return err
	}
	return f.renewLease(ctx, byteRange{})
}

func (f writeOnce) followLease(ctx context.Context, to dentry) error {
	l := f.lease.Load()
	if err := l.Refresh(ctx); err != nil {
		return err
	}
	e, err := f.fs.client.Lookup(ctx, to.dir, to.name)
	if err == nil && e.Target == l.State().File {
		f.relink(to)
	} else if _, err = f.locate(ctx); err != nil || !f.info().linked {
		return err
	}
	return f.renewLease(ctx)
}

// moveLeases follows the move of a file to another directory, or to its anchor. A lease is a record of a directory, so
// all mounts that write the file take theirs along before the call returns. No file's io may be held.
func (fs *FS) moveLeases(from, to dentry, a *client.Attr) {
	table := fs.writeLeases()
	if table == nil || !isRegular(a) || from.dir == to.dir {
		return
	}
	for _, f := range fs.inodes.all() {
		if l := f.lease.Load(); l != nil {
			if s := l.State(); s.Dir == from.dir && (s.File == a.ID || s.File == nodeOf(a)) {
				_ = leaseHolder{f}.Recall(l, followRequest(to)) // otherwise it follows at its next access
			}
		}
	}
	target := registration.LeaseTarget{Kind: writelease.WriteOnce, Dir: from.dir, Name: from.name, File: a.ID}
	if changeable, _ := fs.mayChange(fs.ctx, from.dir); changeable {
		target.Kind, target.File = writelease.Changeable, nodeOf(a)
	}
	l := table.NewLease(target, nil)
	defer l.End()
	if err := l.Acquire(fs.ctx, followRequest(to)); err != nil {
		fs.log.Debug("other mounts follow a moved file at their next publish", "name", to.name, "err", err)
	}
}

func followRequest(to dentry) writelease.Request {
	q := writelease.Whole(writelease.Follow)
	q.ToDir, q.ToName = to.dir, to.name
	return q
}
