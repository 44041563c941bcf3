package fuse

import (
	"context"
	"strings"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/vfs"
)

// replyEntry encodes the answer to a request that finds or creates a name.
func (f *fileSystem) replyEntry(out *gofuse.EntryOut, e *vfs.Entry, err error) gofuse.Status {
	if err != nil {
		return statusOf(err)
	}
	out.SetEntryTimeout(e.NameTimeout)
	if e.ID != 0 { // node 0 says that the name is absent
		f.fillAttr(&out.Attr, &e.Attr)
		f.acls.show(e.ID, hasACL(&e.Attr.Attr))
		out.NodeId, out.Generation = f.node(e.ID), f.vfs.Generation(e.ID)
		if e.IsAlias {
			out.NodeId = f.answers.aliases.add(e.ID)
		} else {
			f.volumes.note(e.ID, e.Volume)
		}
		if out.SetAttrTimeout(e.Timeout); f.mayHaveOldACL(&e.Attr.Attr) {
			out.SetAttrTimeout(0)
		}
	}
	return gofuse.OK
}

// replyFound is replyEntry for a name that existed before the request, and so may be a directory that is in use.
func (f *fileSystem) replyFound(r attrRequest, out *gofuse.EntryOut, e *vfs.Entry, err error) gofuse.Status {
	st := f.replyEntry(out, e, err)
	if st.Ok() && !f.dirTimes.show(r, e.ID) {
		out.SetAttrTimeout(0)
	}
	return st
}

// Lookup finds a name.
func (f *fileSystem) Lookup(
	cancel <-chan struct{}, in *gofuse.InHeader, name string, out *gofuse.EntryOut,
) gofuse.Status {
	defer f.observe(opLookup, time.Now())
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	err := f.lookup(ctx, in, name, out)
	if err != nil && f.keepName(in, name, err, out) {
		return gofuse.OK
	}
	st := statusOf(f.noteRefusal(in, "lookup", name, err))
	if st.Ok() {
		f.failedLookups.clear(out.NodeId)
	}
	if st != gofuse.EINTR { // after which the kernel keeps the name
		f.notePastName(in, name, out)
	}
	return st
}

func (f *fileSystem) lookup(ctx context.Context, in *gofuse.InHeader, name string, out *gofuse.EntryOut) error {
	if f.inSnapshot(in.NodeId) {
		return f.lookupSnapshot(ctx, in, name, out)
	}
	r := f.dirTimes.begin(in.Pid)
	c := callerOf(in, false)
	c.Reopens = f.isSamba(in) // it opens each file with O_PATH, and then through /proc/self/fd
	c.Renames = func() bool { return procfs.Renames(in.Pid, name) }
	e, err := f.vfs.Lookup(ctx, c, f.inode(in.NodeId), name)
	if name == snapshotDirName && isAbsent(&e, err) {
		return f.lookupSnapshot(ctx, in, name, out)
	}
	dir := f.inode(in.NodeId)
	if isAbsent(&e, err) && f.vfs.OthersMayCreate(dir) && procfs.OpensExistingToWrite(in.Pid) {
		f.vfs.AwaitCreator(ctx, c, dir, name)
		e, err = f.vfs.Lookup(ctx, c, dir, name)
	}
	limit, denied := f.checkPastLookup(ctx, in, name, &e.Attr.Attr, err)
	if err == nil && denied != nil && e.ID != 0 && !e.IsAlias {
		f.vfs.Forget(e.ID, 1)
	}
	e.NameTimeout = min(e.NameTimeout, limit)
	f.replyFound(r, out, &e, denied)
	return denied
}

func (f *fileSystem) isSamba(in *gofuse.InHeader) bool {
	return strings.HasPrefix(f.actors.Of(in.Pid, in.Uid).Program, "smbd")
}

// Forget says that the kernel has forgotten a node.
func (f *fileSystem) Forget(node, lookups uint64) {
	if isAlias(node) {
		f.answers.aliases.forget(node)
		return
	}
	if f.inSnapshot(node) {
		f.snapshots.forget(node, lookups)
	} else {
		f.vfs.Forget(f.inode(node), lookups)
	}
	f.forgetPastNames(node)
	f.volumes.forget(f.inode(node))
}

// Mkdir creates a directory.
func (f *fileSystem) Mkdir(_ <-chan struct{}, in *gofuse.MkdirIn, name string, out *gofuse.EntryOut) gofuse.Status {
	return f.mutate(opMkdir, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		e, err := f.vfs.Mkdir(creatorOf(&in.InHeader, in.Umask), dir, name, in.Mode)
		return f.replyEntry(out, &e, f.noteRefusal(&in.InHeader, "mkdir", name, err))
	})
}

// Symlink creates a symlink.
func (f *fileSystem) Symlink(
	_ <-chan struct{}, in *gofuse.InHeader, target, name string, out *gofuse.EntryOut,
) gofuse.Status {
	return f.mutate(opSymlink, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		e, err := f.vfs.Symlink(callerOf(in, false), dir, name, target)
		return f.replyEntry(out, &e, f.noteRefusal(in, "symlink", name, err))
	})
}

// Mknod creates an empty file, a FIFO, a socket or a device node.
func (f *fileSystem) Mknod(_ <-chan struct{}, in *gofuse.MknodIn, name string, out *gofuse.EntryOut) gofuse.Status {
	return f.mutate(unmeasured, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		var special eggs.Special
		if t := in.Mode & syscall.S_IFMT; t != syscall.S_IFREG && t != 0 {
			special = eggs.Special{Type: t, Device: in.Rdev}
		}
		e, err := f.vfs.Mknod(creatorOf(&in.InHeader, in.Umask), dir, name, in.Mode, special)
		return f.replyEntry(out, &e, f.noteRefusal(&in.InHeader, "mknod", name, err))
	})
}

// Link gives a file another name.
func (f *fileSystem) Link(_ <-chan struct{}, in *gofuse.LinkIn, name string, out *gofuse.EntryOut) gofuse.Status {
	return f.mutate(opLink, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		if f.inSnapshot(in.Oldnodeid) {
			return gofuse.EPERM
		}
		e, err := f.vfs.Link(callerOf(&in.InHeader, false), f.inode(in.Oldnodeid), dir, name)
		if err == vfs.ErrNoLink {
			return gofuse.EPERM
		}
		return f.replyEntry(out, &e, f.noteRefusal(&in.InHeader, "link", name, err))
	})
}

// Unlink removes the name of a file or symlink.
func (f *fileSystem) Unlink(_ <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	return f.mutate(opUnlink, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		err := f.vfs.Unlink(callerOf(in, false), dir, name)
		return statusOf(f.noteRefusal(in, "unlink", name, err))
	})
}

// Rmdir removes an empty directory.
func (f *fileSystem) Rmdir(cancel <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	return f.mutate(opRmdir, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		ctx, done := f.interruptible(cancel, in.Pid)
		defer done()
		return removalStatus(name, f.vfs.Rmdir(ctx, callerOf(in, false), dir, name))
	})
}

// Rename moves a name, or exchanges two.
func (f *fileSystem) Rename(cancel <-chan struct{}, in *gofuse.RenameIn, from, to string) gofuse.Status {
	return f.mutate(opRename, in.NodeId, func(dir eggs.InodeID) gofuse.Status {
		keepsName := from == snapshotDirName && in.Flags&unix.RENAME_EXCHANGE != 0
		if f.inSnapshot(in.Newdir) || to == snapshotDirName || keepsName {
			return gofuse.EROFS
		}
		ctx, done := f.interruptible(cancel, in.Pid)
		defer done()
		err := f.vfs.Rename(ctx, callerOf(&in.InHeader, false), dir, from, f.inode(in.Newdir), to, in.Flags)
		return removalStatus(from, f.noteRefusal(about(in.InHeader, in.Newdir), "rename", to, err))
	})
}

// OpenDir opens a directory.
func (f *fileSystem) OpenDir(cancel <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	n, dir := f.snapshots.get(in.NodeId), f.inode(in.NodeId)
	if n != nil {
		dir = n.id
	}
	err := f.vfs.CheckEnter(dir)
	if err == nil {
		err = f.checkPastList(cancel, &in.InHeader)
	}
	if err != nil {
		return statusOf(f.noteRefusal(&in.InHeader, "opendir", "", err))
	}
	if n != nil {
		out.Fh = f.handles.add(handle{snapshot: &snapshotListing{fs: f, dir: n, node: in.NodeId}})
	} else {
		out.Fh = f.handles.add(handle{dir: f.vfs.OpenDir(dir)})
	}
	return gofuse.OK
}

// ReleaseDir closes it.
func (f *fileSystem) ReleaseDir(in *gofuse.ReleaseIn) {
	if dir := f.handles.remove(in.Fh).dir; dir != nil {
		dir.Close()
	}
}

// FsyncDir returns when all names that this mount has changed are durable. Without write-behind they already are.
func (f *fileSystem) FsyncDir(_ <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	return f.gated(unmeasured, func() gofuse.Status { return statusOf(f.vfs.FsyncDir(callerOf(&in.InHeader, false))) })
}

// ReadDir lists names.
func (f *fileSystem) ReadDir(cancel <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList) gofuse.Status {
	return f.readDir(cancel, in, out.AddDirEntry, nil, nil)
}

// readDirPlus lists names with their attributes, except at a past time: see listedFiles. It returns the
// entries that count as lookups.
func (f *fileSystem) readDirPlus(
	cancel <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList,
) (found []*gofuse.EntryOut, st gofuse.Status) {
	var last *gofuse.EntryOut
	var name string // of last
	add := func(e gofuse.DirEntry) bool {
		last, name = out.AddDirLookupEntry(e), e.Name
		return last != nil
	}
	r := f.dirTimes.begin(in.Pid)
	st = f.readDir(cancel, in, add, func(e vfs.Entry) {
		f.replyFound(r, last, &e, nil)
		f.notePastName(&in.InHeader, name, last)
		found = append(found, last)
	}, func(ctx context.Context, n *snapshotNode) {
		if f.replySnapshot(ctx, last, n) == nil { // otherwise the name goes without attributes
			f.notePastName(&in.InHeader, name, last)
			found = append(found, last)
		}
	})
	return found, st
}

func (f *fileSystem) readDir(
	cancel <-chan struct{}, in *gofuse.ReadIn, add func(gofuse.DirEntry) bool, found func(vfs.Entry),
	foundInSnapshot func(context.Context, *snapshotNode),
) gofuse.Status {
	defer f.observe(opReadDir, time.Now())
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	encode := func(e vfs.DirEntry) bool {
		mode := vfs.FileType(e.Node, e.Attr)
		if e.Attr == nil && mode == syscall.S_IFREG && f.config.At == 0 { // in a past time it is erased
			mode = 0 // DT_UNKNOWN: it may be a special file
		}
		return add(gofuse.DirEntry{Name: e.Name, Ino: nodes.Ino(e.Node), Mode: mode, Off: e.Offset})
	}
	var err error
	switch h := f.handles.get(in.Fh); {
	case h.snapshot != nil && found == nil:
		err = h.snapshot.read(ctx, in.Offset, add, nil)
	case h.snapshot != nil:
		err = h.snapshot.read(ctx, in.Offset, add, func(n *snapshotNode) { foundInSnapshot(ctx, n) })
	case h.dir == nil:
		return gofuse.EBADF
	case found == nil:
		err = h.dir.Read(ctx, in.Offset, encode)
	default:
		err = h.dir.ReadPlus(ctx, in.Offset, encode, found)
	}
	return statusOf(f.noteRefusal(&in.InHeader, "readdir", "", err))
}
