package fuse

import (
	"context"
	"math"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
)

// tick is the shortest time-out: the kernel rounds it up to its clock's next tick. It lets the stat(2) that caused a
// look-up use the attributes that came with the name.
const tick = time.Nanosecond

// ioSize is st_blksize: what cp and cat read and write at once.
const ioSize = mib

func typeBits(id eggs.InodeID) uint32 {
	switch id.Kind() {
	case eggs.KindDirectory:
		return syscall.S_IFDIR
	case eggs.KindSymlink:
		return syscall.S_IFLNK
	}
	return syscall.S_IFREG
}

// fill writes attributes as the kernel wants them, and notes what they say of set-group-id directories.
func (f *fileSystem) fill(out *gofuse.Attr, a *client.Attr) {
	f.setgid.update(a)
	f.fillAttr(out, a)
	if out.Blocks == 0 && out.Size > 0 && f.mayHaveDirtyPages(a.ID) {
		out.Blocks = 1 // "tar -S" does not read a file without blocks
	}
}

// fillAttr is fill for attributes that are not those of now.
func (f *fileSystem) fillAttr(out *gofuse.Attr, a *client.Attr) {
	out.Ino = f.node(a.ID)
	out.Mode = a.Mode&0o7777 | typeBits(a.ID)
	out.Uid, out.Gid = a.UID, a.GID
	out.Size = uint64(a.Size)
	out.Blocks = blocks(a)
	out.Blksize = ioSize
	out.Nlink = 1 // also of directories: the number of their subdirectories is not known
	out.Atime, out.Atimensec = stamp(a.Atime)
	out.Mtime, out.Mtimensec = stamp(a.Mtime)
	out.Ctime, out.Ctimensec = stamp(a.Ctime)
	if a.ID.Kind() == eggs.KindSymlink {
		out.Mode = 0o777 | syscall.S_IFLNK
	}
}

func stamp(t eggs.Time) (sec uint64, nsec uint32) {
	s := t.Std()
	return uint64(s.Unix()), uint32(s.Nanosecond())
}

// entry fills the answer to a look-up.
func (f *fileSystem) entry(out *gofuse.EntryOut, a *client.Attr) {
	f.fill(&out.Attr, a)
	out.NodeId = f.node(a.ID)
	out.Generation = 1
	if a.ID.IsDir() {
		out.SetEntryTimeout(f.config.DirTimeout)
		out.SetAttrTimeout(max(f.config.DirTimeout, tick))
		return
	}
	out.SetEntryTimeout(f.config.FileTimeout)
	out.SetAttrTimeout(max(f.config.FileTimeout, tick))
}

func (f *fileSystem) timeout(id eggs.InodeID) time.Duration {
	if id.IsDir() {
		return f.config.DirTimeout
	}
	return f.config.FileTimeout
}

// draftEntry fills the answer to a look-up that found a draft. The kernel keeps none of it.
func (f *fileSystem) draftEntry(out *gofuse.EntryOut, d *draft) {
	a := d.snapshot()
	f.fill(&out.Attr, &a)
	out.NodeId = f.node(a.ID)
	out.Generation = 1
	out.SetAttrTimeout(tick)
}

// Lookup finds a name.
func (f *fileSystem) Lookup(
	cancel <-chan struct{}, in *gofuse.InHeader, name string, out *gofuse.EntryOut,
) gofuse.Status {
	if len(name) > eggs.MaxName {
		return gofuse.Status(syscall.ENAMETOOLONG)
	}
	at := dentry{f.inode(in.NodeId), name}
	if !f.drafts.empty() {
		d := f.drafts.awaited(caller{at, in.Pid})
		if d == nil {
			d, _ = f.drafts.visible(at, in.Pid)
		}
		if d != nil {
			f.draftEntry(out, d)
			return gofuse.OK
		}
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	e, err := f.client.Lookup(ctx, at.dir, name)
	if err == nil && e.Attr == nil {
		var a client.Attr
		a, err = f.client.Stat(ctx, e.Target)
		e.Attr = &a
	}
	if err != nil {
		if eggs.KindOf(err) == eggs.NotExist && f.config.NegativeTimeout > 0 {
			out.SetEntryTimeout(f.config.NegativeTimeout)
			return gofuse.OK // node 0: absent, and for how long
		}
		return statusOf(err)
	}
	if e.Target.IsDir() {
		f.names.put(e.Target, at) // for paths in the log
		f.entry(out, e.Attr)
		return gofuse.OK
	}
	return statusOf(f.fileEntry(ctx, at, &e, out))
}

// fileEntry answers a look-up that found a file or a symlink.
func (f *fileSystem) fileEntry(ctx context.Context, at dentry, e *client.Entry, out *gofuse.EntryOut) error {
	node, id, a := nodeOf(e.Attr), e.Target, *e.Attr
	f.noteName(&a, at)
	if d := f.drafts.ofFile(node, at); d != nil {
		if err := d.found(ctx, at, &a); err != nil {
			return err
		}
		s := d.info()
		if s.unpublished || d.changeable.Load() && (s.id != id || d.node != node) && !s.ended {
			f.draftEntry(out, d) // the kernel has one size for an inode, and appends at that
			return nil
		}
	}
	f.noteVersion(node, id, 1)
	a.ID = node
	f.entry(out, &a)
	if f.drafts.at(at) {
		out.SetEntryTimeout(0) // the name is about to mean another file
	}
	return nil
}

// noteName remembers the name of a file: by its node, and by its version, which a draft may replace.
func (f *fileSystem) noteName(a *client.Attr, at dentry) {
	f.names.put(a.ID, at)
	if a.First != 0 {
		f.names.put(a.First, at)
	}
}

// attrOf asks for the attributes behind a node of the kernel.
func (f *fileSystem) attrOf(cancel <-chan struct{}, in *gofuse.InHeader) (client.Attr, error) {
	if n := f.snapshots.get(in.NodeId); n != nil {
		ctx, done := f.interruptible(cancel, in.Pid)
		defer done()
		return n.stat(ctx)
	}
	id := f.inode(in.NodeId)
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	if err := f.catchUp(ctx, id); err != nil {
		return client.Attr{}, err
	}
	return f.shownAttr(ctx, id)
}

// shownAttr returns the attributes of the version that a node shows.
func (f *fileSystem) shownAttr(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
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

// GetAttr answers stat(2).
func (f *fileSystem) GetAttr(cancel <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	// Only a read(2) or write(2) names its handle. It asks where the file ends.
	d, byRead := f.drafts.node(f.inode(in.NodeId)), in.Flags()&gofuse.FUSE_GETATTR_FH != 0
	if d != nil && byRead && d.untold.Swap(false) {
		a := d.snapshot()
		f.attrOut(out, &a)
		return gofuse.OK
	}
	var drops uint64
	if d != nil {
		drops = d.drops.Load()
	}
	a, err := f.attrOf(cancel, &in.InHeader)
	if f.isStaleNode(f.inode(in.NodeId), err) {
		return gofuse.Status(syscall.ESTALE)
	}
	if err != nil {
		return statusOf(err)
	}
	if d != nil && d.drops.Load() != drops {
		d.tellSize(a.Size)
	}
	f.attrOut(out, &a)
	return gofuse.OK
}

// isStaleNode reports whether err means that the kernel has resolved a path to a file that no longer exists under that
// id. The name may still exist: when two mounts create a file at once, one of them publishes its data as a version of
// the other's file. After ESTALE the kernel resolves the path again, whereas ENOENT would fail even open(O_CREAT).
func (f *fileSystem) isStaleNode(node eggs.InodeID, err error) bool {
	return eggs.KindOf(err) == eggs.NotExist && !node.IsDir() && f.openFiles.named(node) == nil
}

func (f *fileSystem) attrOut(out *gofuse.AttrOut, a *client.Attr) {
	f.fill(&out.Attr, a)
	out.SetTimeout(f.timeout(a.ID))
	if f.unlinked(a.ID) {
		out.Nlink = 0
	}
}

// unlinked reports whether an open file is known to have no name.
func (f *fileSystem) unlinked(id eggs.InodeID) bool {
	if d := f.drafts.node(id); d != nil {
		s := d.info()
		return !s.linked && s.orphan != movedAway
	}
	return f.openFiles.isGone(id)
}

// SetAttr answers chmod, chown, utimensat and truncate.
func (f *fileSystem) SetAttr(_ <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	if !storable(in.Valid&gofuse.FATTR_MTIME != 0, in.Mtime) || !storable(in.Valid&gofuse.FATTR_ATIME != 0, in.Atime) {
		return gofuse.Status(syscall.EOVERFLOW)
	}
	id := f.inode(in.NodeId)
	var h *handle
	if fh, ok := in.GetFh(); ok {
		h = f.handles.get(fh)
	}
	d := f.drafts.node(id)
	if h != nil && h.draft != nil {
		d = h.draft
	}
	if size, ok := in.GetSize(); ok {
		by := origin{h, in.Pid, in.Valid&gofuse.FATTR_KILL_SUIDGID != 0}
		if err := f.truncate(by, d, id, size); err != nil {
			return statusOf(err)
		}
		if d != nil && d.info().ended { // another draft may have made the change
			d = f.drafts.node(id)
		}
	}
	s, err := f.changes(in, id, d)
	if err != nil {
		return statusOf(err)
	}
	if s.Mtime != nil && in.Valid&gofuse.FATTR_SIZE == 0 && f.mayHaveDirtyPages(id) {
		f.dropPages(id) // this writes them back, which would otherwise replace the time later
	}
	var a client.Attr
	switch {
	case s == (client.SetAttr{}):
		a, err = f.shownAttr(f.ctx, id) // not attrOf: the kernel can drop no dirty page during a truncate
	case d != nil:
		a, err = d.setAttr(s, in.Pid)
	default:
		a, err = f.setPublishedAttr(id, f.versions.of(id), s)
		if a.ID = id; err == nil {
			f.forReplacing(id, func(d *draft) { d.inherit(s) })
		}
	}
	if err != nil {
		return statusOf(err)
	}
	f.attrOut(out, &a)
	return gofuse.OK
}

// truncate changes the size of a draft, or of a changeable file. Another finished file can only become empty, which
// makes a new version.
func (f *fileSystem) truncate(by origin, d *draft, id eggs.InodeID, size uint64) error {
	if size > maxSize {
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
	return f.emptyNow(f.ctx, id, by.pid)
}

// forReplacing calls change for each draft that will replace a finished file. Who changes that file's attributes means
// those of the name, and the close of the next version must not undo that.
func (f *fileSystem) forReplacing(id eggs.InodeID, change func(*draft)) {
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

// changes reads what a request wants changed, apart from the size.
func (f *fileSystem) changes(in *gofuse.SetAttrIn, id eggs.InodeID, d *draft) (client.SetAttr, error) {
	var s client.SetAttr
	if mode, ok := in.GetMode(); ok {
		s.Mode = &mode
	}
	if uid, ok := in.GetUID(); ok {
		s.UID = &uid
	}
	if gid, ok := in.GetGID(); ok {
		s.GID = &gid
	}
	if in.Valid&gofuse.FATTR_MTIME != 0 {
		if s.MtimeNow = in.Valid&gofuse.FATTR_MTIME_NOW != 0; !s.MtimeNow {
			s.Mtime = timeOf(in.Mtime, in.Mtimensec)
		}
	}
	if in.Valid&gofuse.FATTR_ATIME != 0 {
		if s.AtimeNow = in.Valid&gofuse.FATTR_ATIME_NOW != 0; !s.AtimeNow {
			s.Atime = timeOf(in.Atime, in.Atimensec)
		}
	}
	owner := s.UID != nil || s.GID != nil
	if (owner || in.Valid&gofuse.FATTR_KILL_SUIDGID != 0) && s.Mode == nil && !id.IsDir() {
		return s, f.dropSetID(&s, id, d)
	}
	return s, nil
}

// dropSetID clears the set-id bits, as a change of owner or content does on any system. The kernel leaves that to the
// file system (HANDLE_KILLPRIV_V2), which saves it a question with every write.
func (f *fileSystem) dropSetID(s *client.SetAttr, id eggs.InodeID, d *draft) error {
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

// storable reports whether a date can be stored. Those from 1677 to 2262 can.
func storable(given bool, sec uint64) bool {
	const most = math.MaxInt64 / int64(time.Second)
	return !given || -most < int64(sec) && int64(sec) < most
}

func timeOf(sec uint64, nsec uint32) *eggs.Time {
	t := eggs.TimeOf(time.Unix(int64(sec), int64(nsec)))
	return &t
}

// Readlink returns a symlink's target.
func (f *fileSystem) Readlink(cancel <-chan struct{}, in *gofuse.InHeader) ([]byte, gofuse.Status) {
	a, err := f.attrOf(cancel, in)
	if err != nil {
		return nil, statusOf(err)
	}
	if a.ID.Kind() != eggs.KindSymlink {
		return nil, gofuse.EINVAL
	}
	return []byte(a.Symlink), gofuse.OK
}
