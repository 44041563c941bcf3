package vfs

import (
	"context"
	"math"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// tick is the shortest time-out: the kernel rounds it up to its clock's next tick. It lets the stat(2) that caused a
// look-up use the attributes that came with the name.
const tick = time.Nanosecond

// Attr is what stat(2) shows. Its ID is the node.
type Attr struct {
	client.Attr
	Blocks   uint64        // st_blocks
	Unlinked bool          // the file is open and has lost its name
	Timeout  time.Duration // how long the kernel may cache the attributes
}

// Entry is the answer to a lookup. Each one counts until Forget. An ID of 0 says that the name is absent.
type Entry struct {
	Attr
	NameTimeout time.Duration // how long the kernel may cache the name
}

// NewAttr converts the attributes of a published inode. Holes do not count as blocks.
func NewAttr(a *client.Attr, timeout time.Duration) Attr {
	return Attr{Attr: *a, Blocks: uint64(a.Room()+511) / 512, Timeout: timeout}
}

// attr converts the current attributes of a node, and records what they say of set-group-id directories.
func (f *FS) attr(a *client.Attr, timeout time.Duration) Attr {
	f.setgid.update(a)
	out := NewAttr(a, timeout)
	if out.Blocks == 0 && a.Size > 0 && f.mayHaveDirtyPages(a.ID) {
		out.Blocks = 1 // "tar -S" does not read a file without blocks
	}
	return out
}

// statAttr is attr for the answer to GetAttr or SetAttr.
func (f *FS) statAttr(a *client.Attr) Attr {
	out := f.attr(a, f.timeout(a.ID))
	out.Unlinked = f.unlinked(a.ID)
	return out
}

// entry is the answer to a lookup that found a published inode.
func (f *FS) entry(a *client.Attr) Entry {
	return Entry{f.attr(a, max(f.timeout(a.ID), tick)), f.timeout(a.ID)}
}

func (f *FS) timeout(id eggs.InodeID) time.Duration {
	if id.IsDir() {
		return f.config.DirTimeout
	}
	return f.config.FileTimeout
}

// draftEntry is the answer to a lookup that found a draft. The kernel caches none of it.
func (f *FS) draftEntry(d *draft) Entry {
	a := d.snapshot()
	return Entry{Attr: f.attr(&a, tick)}
}

// Lookup finds a name.
func (f *FS) Lookup(ctx context.Context, c Caller, dir eggs.InodeID, name string) (Entry, error) {
	if len(name) > eggs.MaxName {
		return Entry{}, eggs.NameTooLong
	}
	at := dentry{dir, name}
	if !f.drafts.empty() {
		d := f.drafts.awaited(pendingKey{at, c.PID})
		if d == nil {
			d, _ = f.drafts.visible(at, c.PID)
		}
		if d != nil {
			return f.draftEntry(d), nil
		}
	}
	e, err := f.client.Lookup(ctx, at.dir, name)
	if err == nil && e.Attr == nil {
		var a client.Attr
		a, err = f.client.Stat(ctx, e.Target)
		e.Attr = &a
	}
	if err != nil {
		if eggs.KindOf(err) == eggs.NotExist && f.config.NegativeTimeout > 0 {
			return Entry{NameTimeout: f.config.NegativeTimeout}, nil
		}
		return Entry{}, err
	}
	if e.Target.IsDir() {
		f.names.put(e.Target, at) // for paths in the log
		return f.entry(e.Attr), nil
	}
	return f.fileEntry(ctx, at, &e)
}

// Forget says that the kernel has dropped that many lookups of a node.
func (f *FS) Forget(node eggs.InodeID, lookups uint64) { f.versions.forget(node, lookups) }

// fileEntry answers a look-up that found a file or a symlink.
func (f *FS) fileEntry(ctx context.Context, at dentry, e *client.Entry) (Entry, error) {
	node, id, a := nodeOf(e.Attr), e.Target, *e.Attr
	f.noteName(&a, at)
	if d := f.drafts.ofFile(node, at); d != nil {
		if err := d.found(ctx, at, &a); err != nil {
			return Entry{}, err
		}
		s := d.info()
		if s.unpublished || d.changeable.Load() && (s.id != id || d.node != node) && !s.ended {
			return f.draftEntry(d), nil // the kernel has one size for an inode, and appends at that
		}
	}
	f.noteVersion(node, id, 1)
	a.ID = node
	out := f.entry(&a)
	if f.drafts.at(at) {
		out.NameTimeout = 0 // the name is about to mean another file
	}
	return out, nil
}

// noteName remembers the name of a file: by its node, and by its version, which a draft may replace.
func (f *FS) noteName(a *client.Attr, at dentry) {
	f.names.put(a.ID, at)
	if a.First != 0 {
		f.names.put(a.First, at)
	}
}

// Stat returns the attributes of the newest version of a node.
func (f *FS) Stat(ctx context.Context, node eggs.InodeID) (client.Attr, error) {
	if err := f.catchUp(ctx, node); err != nil {
		return client.Attr{}, err
	}
	return f.shownAttr(ctx, node)
}

// StatHoles is Stat for SEEK_DATA and SEEK_HOLE. A file that may have been written anywhere has no holes.
func (f *FS) StatHoles(ctx context.Context, node eggs.InodeID) (client.Attr, error) {
	mapped := f.mayHaveDirtyPages(node)
	a, err := f.Stat(ctx, node)
	if d := f.drafts.node(node); mapped || d != nil && d.info().unpublished {
		a.Holes = nil
	}
	return a, err
}

// Quotas returns those that apply to a node. A file's are those of the directory where it was last seen.
func (f *FS) Quotas(ctx context.Context, node eggs.InodeID) ([]client.Quota, error) {
	if !node.IsDir() {
		at, ok := f.names.get(node)
		if !ok {
			return nil, nil
		}
		node = at.dir
	}
	return f.client.Quotas(ctx, node)
}

// shownAttr returns the attributes of the version that a node shows.
func (f *FS) shownAttr(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
	d := f.drafts.node(id)
	version := f.versions.of(id)
	if d != nil {
		s := d.info()
		if s.unpublished || s.id == 0 {
			return d.snapshot(), nil
		}
		version = s.id
	}
	a, err := f.client.Stat(ctx, version)
	if d != nil && d.outlives(err) {
		return d.snapshot(), nil
	}
	if !id.IsDir() {
		a.ID = id
	}
	return a, err
}

// GetAttr answers stat(2). forIO: a read(2) or write(2) asks where the file ends.
func (f *FS) GetAttr(ctx context.Context, node eggs.InodeID, forIO bool) (Attr, error) {
	d := f.drafts.node(node)
	if d != nil && forIO && d.untold.Swap(false) {
		a := d.snapshot()
		return f.statAttr(&a), nil
	}
	var drops uint64
	if d != nil {
		drops = d.drops.Load()
	}
	a, err := f.Stat(ctx, node)
	if f.isStaleNode(node, err) {
		err = eggs.Stale
	}
	if err != nil {
		return Attr{}, err
	}
	if d != nil && d.drops.Load() != drops {
		d.tellSize(a.Size)
	}
	return f.statAttr(&a), nil
}

// isStaleNode reports whether err means that the kernel has resolved a path to a file that no longer exists under that
// id. The name may still exist: when two mounts create a file at once, one of them publishes its data as a version of
// the other's file. After ESTALE the kernel resolves the path again, whereas ENOENT would fail even open(O_CREAT).
func (f *FS) isStaleNode(node eggs.InodeID, err error) bool {
	return eggs.KindOf(err) == eggs.NotExist && !node.IsDir() && f.openFiles.named(node) == nil
}

// unlinked reports whether an open file is known to have no name.
func (f *FS) unlinked(id eggs.InodeID) bool {
	if d := f.drafts.node(id); d != nil {
		s := d.info()
		return !s.linked && s.orphan != movedAway
	}
	return f.openFiles.isGone(id)
}

// SetAttr answers chmod, chown, utimensat and, if size is not nil, truncate. h may be nil.
func (f *FS) SetAttr(c Caller, node eggs.InodeID, h *Handle, size *uint64, s client.SetAttr) (Attr, error) {
	d := f.drafts.node(node)
	if h != nil && h.draft != nil {
		d = h.draft
	}
	if size != nil {
		if err := f.truncate(origin{c, h}, d, node, *size); err != nil {
			return Attr{}, err
		}
		if d != nil && d.info().ended { // another draft may have made the change
			d = f.drafts.node(node)
		}
	}
	if (s.UID != nil || s.GID != nil || c.ClearSetID) && s.Mode == nil && !node.IsDir() {
		if err := f.dropSetID(&s, node, d); err != nil {
			return Attr{}, err
		}
	}
	if s.Mtime != nil && size == nil && f.mayHaveDirtyPages(node) {
		f.kernel.InvalidatePages(node) // this writes them back, which would otherwise replace the time later
	}
	var a client.Attr
	var err error
	switch {
	case s == (client.SetAttr{}):
		a, err = f.shownAttr(f.ctx, node) // not Stat: the kernel can drop no dirty page during a truncate
	case d != nil:
		a, err = d.setAttr(s, c.PID)
	default:
		a, err = f.setPublishedAttr(node, f.versions.of(node), s)
		if a.ID = node; err == nil {
			f.forReplacing(node, func(d *draft) { d.inherit(s) })
		}
	}
	if err != nil {
		return Attr{}, err
	}
	return f.statAttr(&a), nil
}

// truncate changes the size of a draft, or of a changeable file. Another finished file can only become empty, which
// makes a new version.
func (f *FS) truncate(by origin, d *draft, id eggs.InodeID, size uint64) error {
	if size > math.MaxInt64 {
		return eggs.E("fuse.truncate", eggs.Invalid, "")
	}
	if d != nil && (by.h != nil || d.info().unpublished && !d.changeable.Load()) {
		return d.truncate(by, int64(size))
	}
	switch at, changeable, err := f.isChangeable(f.ctx, id, size > 0); {
	case err != nil:
		return err
	case changeable:
		return f.resize(f.ctx, id, at, int64(size), by)
	case at == dentry{}: // the kernel looks the name up again
		return eggs.E("fuse.truncate", eggs.Stale, "the file's name is not known")
	case size > 0:
		return eggs.E("fuse.truncate", eggs.ReadOnly, "the file is finished")
	}
	id = f.versions.of(id)
	if d != nil {
		id = d.info().id
	}
	return f.emptyNow(f.ctx, id, by.PID)
}

// forReplacing calls change for each draft that will replace a finished file. Who changes that file's attributes means
// those of the name, and the close of the next version must not undo that.
func (f *FS) forReplacing(id eggs.InodeID, change func(*draft)) {
	if id.IsDir() || f.drafts.empty() {
		return
	}
	if at, ok := f.names.get(id); ok {
		for _, d := range f.drafts.replacing(at) {
			change(d)
		}
	}
}

// inherit takes mode and owner over from the file that will be replaced.
func (d *draft) inherit(s client.SetAttr) {
	d.io.Lock()
	defer d.io.Unlock()
	d.meta.Lock()
	defer d.meta.Unlock()
	setAccess(&d.attr, s)
	setAccess(&d.change.attr, s)
}

// setAccess applies a change of mode and owner.
func setAccess(a *client.Attr, s client.SetAttr) {
	set(&a.Mode, s.Mode)
	set(&a.UID, s.UID)
	set(&a.GID, s.GID)
}

// dropSetID clears the set-id bits, as a change of owner or content does on any system. The kernel leaves that to the
// file system (HANDLE_KILLPRIV_V2), which saves it a question with every write.
func (f *FS) dropSetID(s *client.SetAttr, id eggs.InodeID, d *draft) error {
	if d != nil {
		id = d.node
	}
	a, err := f.shownAttr(f.ctx, id)
	if err != nil {
		return err
	}
	if mode := withoutSetID(a.Mode); mode != a.Mode {
		s.Mode = &mode
	}
	return nil
}

// withoutSetID clears the set-id bits of a mode. It keeps set-group-id on a file that its group may not execute, where
// the bit means mandatory locking.
func withoutSetID(mode uint32) uint32 {
	mode &^= modeSetUID
	if mode&0o010 != 0 {
		mode &^= modeSetGID
	}
	return mode
}
