package vfs

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

// announcePause separates the attempts to announce a file. It is short, since each has waited for the mount's timeout.
const announcePause = 100 * time.Millisecond

// leaseHolder implements registration.LeaseHolder, which documents the methods.
type leaseHolder struct{ f *file }

func (h leaseHolder) Recall(l *registration.Lease, q writelease.Request) error {
	f := h.f
	f.fs.unsettled.settleFile(f)
	f.io.Lock()
	defer f.io.Unlock()
	switch {
	case f.lease.Lease() != l || f.fs.ctx.Err() != nil: // it is about to end
		return eggs.Unavailable
	case f.err != nil || !f.claim.Now().Exists():
		f.lease.End()
		return nil
	case q.Mode == writelease.Follow:
		return f.followMove(dentry{q.ToDir, q.ToName})
	case l.State().Creates && f.deniesWriting(q.UID):
		return eggs.Permission
	case q.Mode == writelease.Open:
		return f.answerOpen()
	case !f.isChangeable():
		return f.yieldUnwritten(l, q)
	}
	return f.yieldRange(l, q)
}

// Announce outlasts the timeout of a soft mount, because open(2) has already promised the name.
func (h leaseHolder) Announce() {
	f := h.f
	f.io.Lock()
	err := f.announce()
	f.io.Unlock()
	for isOutage(err) {
		if !backoff.Sleep(f.fs.ctx, announcePause) {
			return
		}
		err = f.announceAgain()
	}
	if err != nil {
		f.io.Lock()
		defer f.io.Unlock()
		f.fs.log.Warn("other mounts will not find a new file before it is published", "path", f.path(), "err", err)
	}
}

// Lost leaves the changes to the next access or publish.
func (h leaseHolder) Lost() {
	if f := h.f; f.isChangeable() && f.pages.Mappable() {
		f.pages.Outdated()
		f.settle(pagecache.LeaseLoss)
	}
}

// deniesWriting reports whether a user could not open the new file for writing, whatever that user's groups are.
func (f *file) deniesWriting(uid uint32) bool {
	a := f.currentAttr()
	return uid != 0 && uid != a.UID && a.Mode&0o022 == 0
}

// yieldUnwritten answers a recall of a write-once file, which it never publishes. io is held.
func (f *file) yieldUnwritten(l *registration.Lease, q writelease.Request) error {
	switch {
	case !f.lease.History().Written:
		l.Restrict(writelease.Whole(writelease.Write), 0)
		l.SetBegun(0)
	case f.lease.Is(leasing.Replacing) && q.Mode == writelease.Replace:
		l.Restrict(q, 0)
	default:
		return eggs.ReadOnly
	}
	return nil
}

// yieldRange answers a recall of a changeable file. It publishes only if the other mount needs unpublished bytes. io is
// held, and may be released meanwhile.
func (f *file) yieldRange(l *registration.Lease, q writelease.Request) error {
	if q.ReadOnly && f.refusesReader(q) {
		return eggs.Busy
	}
	wanted := pagecache.Range{From: q.Start, To: q.End}
	f.pauseForWrite(func(start time.Time) bool { return f.awaitsRestOfWrite(wanted, start) })
	mayReplace := f.state.unpublished() || f.writers.Any((*Handle).hasEmptied)
	if q.Mode == writelease.Replace && !f.lease.Is(leasing.InPlace) && mayReplace {
		l.Restrict(q, 0)
		return nil
	}
	if err := f.checkRank(f.fs.ctx); err != nil {
		return eggs.Unavailable
	}
	if f.lease.Is(leasing.Replacing) && f.lease.HasRivals() && l.State().Outranked { // the recall publishes a later one
		f.supersede()
	}
	if f.lease.Lease() != l {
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
	if err := f.publishFor(q); err != nil || f.lease.Lease() != l { // it may have waited for an append
		return err
	}
	f.lease.SetStage(leasing.InPlace)
	l.Restrict(q, until)
	if f.split.last.To >= q.Start && f.split.last.From < until { // or a stream would pass that request forever
		f.split.last = pagecache.Range{}
	}
	if q.Mode == writelease.Read {
		return nil
	}
	f.lease.Recalled()
	f.dropLeasedPages(pagecache.Range{From: q.Start, To: until})
	return f.publishFor(q) // the kernel may have written pages of a mapping back
}

// conflictsWith reports whether another mount's request concerns the unpublished changes. io is held.
func (f *file) conflictsWith(q writelease.Request) bool {
	switch {
	case f.id == 0 || !f.lease.Is(leasing.InPlace) || f.changes.Full() || q.Mode == writelease.Replace:
		return true
	case q.Mode == writelease.Append:
		return !f.changes.OnlyAppends() || f.lines.wereRead
	}
	return f.changes.Appends() || f.changes.Next(q.Start) < q.End
}

// publishFor publishes the changes if they conflict with a request. It returns the answer to the recall if they stay
// unpublished. io is held.
func (f *file) publishFor(q writelease.Request) error {
	if f.err != nil || !f.state.unpublished() || !f.conflictsWith(q) {
		return nil
	}
	defer f.pages.KeepLeased()()
	err := f.keepStream()
	if err == nil {
		err = f.commitAs(versionKind{unasked: true, ofLog: asksForLines(q) && f.hasUnpublishedLines()}, requester{})
	}
	switch {
	case err == nil || f.err != nil || !f.hasName(): // a loss is reported to the file's writers
		return nil
	case isOutage(err):
		return eggs.Unavailable
	}
	return eggs.IO
}
