package vfs

import (
	"cmp"
	"context"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spool"
)

// change is what was done to a changeable file since its last version. draft.io guards it.
type change struct {
	from      int64       // the size of that version
	appended  bool        // all was written by descriptors that append (O_APPEND)
	attr      client.Attr // of the newest version, when the draft saw it last
	displaces bool        // a new file that takes its name from another one, and is no version of that
}

// beginVersion prepares the content of a changeable file for the first change since its last version. io is held.
func (d *draft) beginVersion(e event) error {
	if err := d.checkIdentityFits(); err != nil {
		return err
	}
	d.change = change{from: d.body.Size(), appended: true, attr: d.snapshot()}
	d.activity = logActivity{}
	if e == onTruncate { // nothing of the last version is part of the next one
		d.body.Reset()
		return nil
	}
	return d.body.Load()
}

// openChangeable opens a file of a directory whose files may change. All its handles on this mount share one draft,
// whether they write or not, as they share the kernel's pages.
func (f *FS) openChangeable(ctx context.Context, at dentry, by origin) error {
	h, truncates := by.h, by.h.truncates()
	h.publishes = Mutates(h.flags)
	d, err := f.share(ctx, h, at, by.PID)
	if err != nil {
		return err
	}
	d.settlePages()
	if err = d.mayOpen(ctx, h, truncates); err == nil && truncates {
		err = d.empty(by)
	}
	if err != nil {
		d.release(h)
		return err
	}
	if h.mayMap() {
		d.addMapper(by.PID)
	}
	d.attach(h)
	return nil
}

// share counts a handle of a changeable file in its draft, which it begins when there is none, and refreshes that.
// After Kind Stale the kernel looks the name up again.
func (f *FS) share(ctx context.Context, h *Handle, at dentry, pid uint32) (*draft, error) {
	d := f.joinShared(h.node)
	if d == nil {
		a, err := f.lookupVersion(ctx, at, h.node)
		if err != nil {
			return nil, err
		}
		if a == nil { // it has lost the name since the kernel's look-up
			last, err := f.client.Stat(ctx, f.versions.of(h.node))
			if err != nil || last.Transient || nodeOf(&last) != h.node {
				return nil, eggs.Stale
			}
			a = &last
		}
		d = f.beginShared(h, at, a, pid)
	}
	err := d.refresh(ctx) // also a new draft: another one may have come and gone since the look-up
	if err == nil && h.publishes {
		err = f.checkName(d, at, pid)
	}
	if err != nil {
		d.release(h)
		return nil, err
	}
	return d, nil
}

// checkName returns Kind Stale if the kernel has found a file by a name that it has lost: the file was moved to another
// directory, or the kernel caches names. It accepts a caller's second try, after which the kernel gives up.
func (f *FS) checkName(d *draft, at dentry, pid uint32) error {
	s := d.info()
	stale := s.orphan == movedAway || f.config.FileTimeout > 0 && (s.orphan == removed || s.at != at)
	if second, _ := f.drafts.isSecondOpen(pendingKey{pid: pid}, d.node); second || !stale {
		return nil
	}
	return f.drafts.retryOpen(pendingKey{pid: pid}, &pendingOpen{})
}

// beginShared begins the draft of a changeable file from a version, with one handle.
func (f *FS) beginShared(h *Handle, at dentry, version *client.Attr, pid uint32) *draft {
	d := &draft{
		fs: f, node: h.node, first: h.node, id: version.ID, handles: 1,
		at: at, state: clean, linked: true, replaces: true,
	}
	d.changeable.Store(true)
	if h.publishes {
		d.opener, d.thread, d.forksAtOpen = f.procs.ProcessOf(pid), pid, f.procs.Forks()
		d.writers = []uint32{d.opener}
	}
	a := *version
	d.adoptAttr(&a)
	ds := f.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if other := ds.byNode[h.node]; other != nil { // another open was faster
		other.handles++
		return other
	}
	d.body = spool.New(f.config.Limits)
	d.body.SetBase(f.openReader(d.id), a.Size)
	_, mixed := f.stalePages.LoadAndDelete(h.node)
	d.stalePages.Store(mixed || !f.versions.havePages(h.node, d.id))
	ds.byNode[h.node] = d
	ds.byDentry[at] = append(ds.byDentry[at], d)
	return d
}

// joinShared counts a handle in the draft of its file, if there is one.
func (f *FS) joinShared(node eggs.InodeID) *draft {
	ds := f.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.byNode[node]
	if d != nil {
		d.handles++
	}
	return d
}

// mayOpen refuses to have a large file changed, since each change sends it anew. It also refuses a file that has come
// to lie in a write-once directory since its draft began.
func (d *draft) mayOpen(ctx context.Context, h *Handle, truncates bool) error {
	d.io.Lock()
	defer d.io.Unlock()
	if !h.mayWrite() || truncates || d.state.unpublished() || d.body.Size() == 0 {
		return nil
	}
	if may, err := d.fs.mayChangeNow(ctx, d.info().at.dir); !may {
		return cmp.Or[error](err, eggs.E("fuse.open", eggs.ReadOnly, "the file is finished"))
	}
	if d.body.Size() <= d.fs.config.ChangeMax {
		return nil
	}
	d.fs.log.Warn("a file is too large to be changed: eggsfuse --change-max", "name", d.info().at.name,
		"size", d.body.Size(), "max", d.fs.config.ChangeMax)
	return eggs.E("fuse.open", eggs.TooLarge, "it is too large to be changed")
}

// empty truncates a file to nothing. One that is empty gets another time only.
func (d *draft) empty(by origin) error {
	d.io.Lock()
	nothing := d.body.Size() == 0 && !d.state.unpublished()
	d.io.Unlock()
	if !nothing {
		return d.truncate(by, 0)
	}
	s := client.SetAttr{MtimeNow: true}
	if by.ClearSetID {
		if err := d.fs.dropSetID(&s, d.node, d); err != nil {
			return err
		}
	}
	_, err := d.setAttr(s, by.PID)
	return err
}

// resize changes the size of a file that the caller has not opened. It publishes that at once, since there is no close
// to wait for, unless another handle's will.
func (f *FS) resize(ctx context.Context, node eggs.InodeID, at dentry, size int64, by origin) error {
	h := &Handle{node: node, flags: unix.O_WRONLY, publishes: true}
	by.h = h
	d, err := f.share(ctx, h, at, by.PID)
	if err != nil {
		return err
	}
	defer d.settlePagesSoon() // the kernel writes no pages until it has the answer, so it could drop no dirty one
	defer d.release(h)
	if err := d.mayOpen(ctx, h, size == 0); err != nil {
		return err
	}
	if size == 0 {
		err = d.empty(by)
	} else {
		err = d.truncate(by, size)
	}
	if err != nil {
		return err
	}
	d.io.Lock()
	defer d.io.Unlock()
	d.countClosed(h)
	if d.unclosed > 0 || !d.state.unpublished() {
		return nil
	}
	return d.publish()
}

// revert goes back to the published version when a change is lost, and all its writers are gone. Otherwise the file
// would be of no use on this mount as long as a reader has it open. io is held.
func (d *draft) revert() {
	a, err := d.fs.client.Stat(d.fs.ctx, d.id)
	if err != nil {
		return
	}
	d.dropWriter()
	d.adopt(&a)
	d.setState(clean)
	d.err, d.doubts = nil, nil
}
