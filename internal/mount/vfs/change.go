package vfs

import (
	"errors"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/closing"
	"eggsfs/internal/mount/spool"
)

// requester is the caller of a request, and the handle that it uses.
type requester struct {
	Caller
	h *Handle // may be nil
}

// beginChange must be called before the content changes. It refuses if the content is lost or read-only, and starts a
// new version if the last one is published. located is as for beginVersion. io is held.
func (f *file) beginChange(by requester, e closing.Event, located *client.Attr) error {
	f.loss.reported = false
	if f.err != nil {
		return f.err
	}
	if f.standing() == claim.MovedAway {
		return f.staleError(errMovedAway)
	}
	if err := f.checkNotOverwritten(); err != nil {
		return err
	}
	if transitions[f.stateFor(by.h)][e] == erofs {
		return f.noteResult(by.h, f.fs.refuseChange("fuse.write", by.Caller, f.info().at,
			"the file is finished, and can only be truncated to 0"))
	}
	if by.h != nil {
		f.countOpen(by.h)
		by.h.changed = f.publishes + 1
	}
	f.writers.Wrote(by.PID)
	f.noteAuthor(by, e)
	isFirst := !f.state.unpublished()
	if isFirst {
		f.fs.log.Debug("a new version of a published file", "inode", f.node, "pid", by.PID)
		if err := f.withBase(func() error { return f.beginVersion(e, located) }); err != nil {
			return err
		}
	}
	f.on(e)
	f.writtenAfterSync.Store(f.rules.synced.Load())
	f.opens.changed(by.h)
	f.trackComplete(e, isFirst)
	f.claim.On(claim.Change)
	if by.ClearSetID {
		f.meta.Lock()
		f.attr.Mode = by.modeAfterChange(&f.attr)
		f.meta.Unlock()
	}
	return nil
}

// noteResult records the result of a change in its handle, which may be nil. After a refused write, scp(1) truncates
// the file to the bytes that it has written, which must not empty a write-once file. io is held.
func (f *file) noteResult(h *Handle, err error) error {
	if h != nil && (err == nil || !f.state.unpublished()) {
		h.refusal = err
	}
	return err
}

// beginVersion prepares attributes and content for the first change since the last publish. located, which may be nil,
// is what the same request has looked up. If that is the file's version, it saves a stat. io is held.
func (f *file) beginVersion(e closing.Event, located *client.Attr) error {
	switch s := f.info(); {
	case !s.HasName(): // nobody will see its attributes
	case located != nil && located.ID == s.id && s.id != 0:
		f.adoptAttr(located)
	default:
		a, err := statVersion(f.fs.ctx, f, s.id)
		if err != nil {
			return err
		}
		f.adoptAttr(&a)
	}
	f.changes = spool.NewChanges(f.body.Size())
	f.opens = opens{} // earlier changes may have been dropped
	if f.isPlaceholder() {
		return f.changePlaceholder(e)
	}
	base := f.currentAttr()
	if !f.isChangeable() {
		f.rules.synced.Store(false)
		base.ID = f.id // and not the node
		f.setBase(base)
		f.pages.Outdated() // for readers of the published file
		return nil
	}
	// The file got such attributes before it became changeable, or from another kind of client.
	if n := client.XattrBytes(base.Xattrs); n > f.xattrLimit() {
		f.fs.log.Warn("a file cannot be changed until it has fewer extended attributes", "name", f.info().at.name,
			"bytes", n, "max", f.xattrLimit())
		return eggs.E("fuse.write", eggs.NoSpace, "the extended attributes exceed the limit of a changeable file")
	}
	f.setBase(base)
	f.commits.overwrites = false
	f.locking.lockedChange = f.isLocked()
	f.lines.wereRead = false
	f.lease.BeginChanges(f.id)
	if e == closing.Truncate { // nothing of the last version is part of the next one
		f.body.Reset()
		return nil
	}
	return f.body.Load(f.wholeSize())
}

// write writes for a process. appends: through a descriptor that writes to the end, wherever that is.
// writeback: of a mapping's pages, which are not refused, since no program would see the error.
func (f *file) write(by requester, p []byte, off int64, appends, writeback bool) (err error) {
	if !writeback {
		f.split.queued.Add(1)
	}
	f.io.Lock()
	defer f.io.Unlock()
	defer func() { err = f.noteResult(by.h, err) }()
	if !writeback {
		f.split.queued.Add(-1)
		f.yieldToWaiters()
		f.split.serving++
		defer func() { f.split.serving-- }()
	}
	a := writeAccess(by, off, len(p), appends)
	if !f.state.unpublished() {
		a.located = new(client.Attr)
	}
	if err := f.authorizeWrite(a, writeback); err != nil {
		f.split.end()
		return err
	}
	if !writeback {
		if err := f.admitContent(f.sizeAfter(off, len(p), appends)); err != nil {
			f.split.end() // the error ends the write(2)
			return err
		}
		sentOff, sentAppends := off, appends
		defer func() { // afterwards, since the write may wait for the cluster
			f.split.record(by, sentOff, int64(len(p)), sentAppends, err)
		}()
	}
	if err := f.beginChange(by, closing.Write, a.located); err != nil {
		return err
	}
	off, appends = f.placeWrite(by, off, appends)
	if f.isChangeable() && !writeback {
		f.markLog(appends)
	}
	if err := f.withBase(func() error { return f.loadIfSmall(off) }); err != nil {
		return err
	}
	f.offloadIfFull(off)
	err = f.withBase(func() error {
		off, appends = f.placeWrite(by, off, appends) // a newer base may have another size
		return f.writeBody(p, off)
	})
	if err != nil {
		return f.failWrite(err)
	}
	f.record(func(c *spool.Changes) { c.Write(off, int64(len(p)), appends) })
	f.touch()
	if f.writeback.Wrote(int64(len(p)), f.body.Streaming()); writeback {
		f.writeback.WroteMapped()
	}
	return nil
}

// placeWrite returns the offset at which a write takes effect, and whether it appends. The size that the kernel knows
// may be another: other mounts change it, and a short read of an earlier version shrinks it.
func (f *file) placeWrite(by requester, off int64, appends bool) (int64, bool) {
	if !appends || off != f.body.Size() && f.fs.procs.OverridesAppend(by.PID) {
		return off, false
	}
	if off != f.body.Size() {
		f.pages.Misplaced(off > f.body.Size())
	}
	return f.body.Size(), true
}

// failWrite keeps the error of a write, so that close(2) reports it: bytes are missing, and a file that lacks some is
// not published. io is held.
func (f *file) failWrite(err error) error {
	f.charge.Shrink(f.body.Size())
	f.writeback.SetLocal(f.body.LocalBytes())
	if eggs.KindOf(err) != eggs.TooLarge && !errors.Is(err, spool.ErrLocalSpace) {
		f.err = err
		f.fs.log.Warn("a write has failed", "name", f.info().at.name, "err", err)
	}
	return err
}

func (f *file) truncate(by requester, size int64) error {
	f.io.Lock()
	defer f.io.Unlock()
	f.split.end() // the kernel does not truncate a file during a write(2)
	if by.h != nil && by.h.refusal != nil && !f.isChangeable() {
		return by.h.refusal
	}
	if err := f.authorize(f.fs.ctx, access{kind: accessResize, off: size, end: size, by: by}); err != nil {
		return err
	}
	return f.setSize(by, size)
}

// extend is truncate, unless the file has that size already.
func (f *file) extend(by requester, size int64) error {
	f.io.Lock()
	defer f.io.Unlock()
	f.split.end()
	if size <= f.body.Size() && !f.isChangeable() || size == 0 {
		return nil
	}
	err := f.authorize(f.fs.ctx, access{kind: accessExtend, off: size, end: size, by: by})
	if err != nil || size <= f.body.Size() {
		return err
	}
	return f.setSize(by, size)
}

// setSize does the work of truncate. io is held.
func (f *file) setSize(by requester, size int64) error {
	e, was := closing.Write, f.state
	if size == 0 {
		e = closing.Truncate
	}
	if err := f.admitTruncation(by.h, size); err != nil {
		return err
	}
	if err := f.admitContent(size); err != nil {
		return err
	}
	extends := size > f.body.Size()
	if err := f.beginChange(by, e, nil); err != nil {
		return err
	}
	if extends { // an extension never shortens a newer base
		size = max(size, f.body.Size())
	}
	if was == finished { // nothing of the finished file is part of its next version
		f.body.Reset()
	}
	if size == 0 {
		f.writeback.Emptied()
	}
	if size > f.body.Size() {
		f.writers.MayBeMapped()
	} else if size < f.body.Size() {
		f.noteAuthor(by, closing.Truncate)
	}
	if err := f.body.Truncate(size); err != nil {
		return f.failWrite(err)
	}
	f.record(func(c *spool.Changes) { c.Truncate(size) })
	f.touch()
	return nil
}

func (f *file) zero(by requester, off, n int64) error {
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.authorize(f.fs.ctx, access{kind: accessZero, off: off, end: off + n, by: by}); err != nil {
		return err
	}
	if err := f.beginChange(by, closing.Write, nil); err != nil {
		return err
	}
	if err := f.withBase(func() error { return f.body.Zero(off, n) }); err != nil {
		return f.failWrite(err)
	}
	f.record(func(c *spool.Changes) { c.Zero(off, n) })
	f.touch()
	return nil
}

// touch records a change of content in the attributes. io is held.
func (f *file) touch() {
	f.saved, f.sent = false, nil
	f.writeback.Changed()
	f.writeback.SetLocal(f.body.LocalBytes())
	f.charge.Shrink(f.body.Size())
	now := eggs.TimeOf(time.Now())
	f.meta.Lock()
	f.attr.Size, f.attr.Mtime, f.attr.Ctime = f.body.Size(), now, now
	f.attr.Holes = f.body.Holes()
	f.writtenAt = now
	f.meta.Unlock()
}
