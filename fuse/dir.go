package fuse

import (
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Mkdir makes a directory.
func (f *fileSystem) Mkdir(
	_ <-chan struct{}, in *gofuse.MkdirIn, name string, out *gofuse.EntryOut,
) gofuse.Status {
	dir := f.inode(in.NodeId)
	o := f.options(&in.InHeader, in.Mode)
	if f.inherits(dir) {
		o.Mode |= modeSetGID
	}
	a, err := f.client.Mkdir(f.ctx, dir, name, o)
	if err != nil {
		return statusOf(err)
	}
	f.client.Prepare(a.ID)
	f.names.put(a.ID, dentry{dir, name})
	f.entry(out, &a)
	return gofuse.OK
}

// Symlink makes a symlink.
func (f *fileSystem) Symlink(
	_ <-chan struct{}, in *gofuse.InHeader, target, name string, out *gofuse.EntryOut,
) gofuse.Status {
	dir := f.inode(in.NodeId)
	a, err := f.client.Symlink(f.ctx, dir, name, target, f.options(in, 0o777))
	if err != nil {
		return statusOf(err)
	}
	f.entry(out, &a)
	return gofuse.OK
}

// Mknod makes an empty file, and publishes it at once, since there is no close to wait for.
func (f *fileSystem) Mknod(
	_ <-chan struct{}, in *gofuse.MknodIn, name string, out *gofuse.EntryOut,
) gofuse.Status {
	if t := in.Mode & syscall.S_IFMT; t != syscall.S_IFREG && t != 0 {
		return gofuse.EPERM
	}
	at := dentry{f.inode(in.NodeId), name}
	o := f.options(&in.InHeader, in.Mode)
	o.Exclusive = true
	w, err := f.client.Create(f.ctx, at.dir, at.name, o)
	if err == nil {
		if _, err = w.Close(f.ctx); err != nil {
			w.Abort()
		}
	}
	var a client.Attr
	if err == nil {
		a, err = f.client.Stat(f.ctx, w.ID())
	}
	if err != nil {
		return statusOf(err)
	}
	f.names.put(a.ID, at)
	f.entry(out, &a)
	return gofuse.OK
}

// Link is refused, since a file has one name.
func (f *fileSystem) Link(<-chan struct{}, *gofuse.LinkIn, string, *gofuse.EntryOut) gofuse.Status {
	return gofuse.EPERM
}

// Unlink removes a name: a draft's, a finished file's, or both.
func (f *fileSystem) Unlink(_ <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	at := dentry{f.inode(in.NodeId), name}
	d, over := f.drafts.visible(at, in.Pid)
	locked, err := f.lockDrafts([]dentry{at}, d)
	defer locked.unlock()
	if err != nil {
		return statusOf(err)
	}
	if d != nil && !over && d.id == 0 {
		f.drafts.unlinkAll(at, nil)
		f.openFiles.moved(at, dentry{})
		return gofuse.OK
	}
	err = f.client.Unlink(f.ctx, at.dir, name, 0)
	if err != nil && (d == nil || eggs.KindOf(err) != eggs.NotExist) {
		return statusOf(err)
	}
	f.drafts.unlinkAll(at, nil)
	f.openFiles.moved(at, dentry{})
	return gofuse.OK
}

// Rmdir removes an empty directory; one in which this mount is making a file is not empty.
func (f *fileSystem) Rmdir(cancel <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	dir := f.inode(in.NodeId)
	if st := f.noDrafts(cancel, in.Pid, dentry{dir, name}, dir); !st.Ok() {
		return st
	}
	return statusOf(f.client.Rmdir(f.ctx, dir, name))
}

// noDrafts answers ENOTEMPTY when this mount is making a file in the directory that at names, unless that directory is
// other. It asks the cluster only when there is a draft that may be in it.
func (f *fileSystem) noDrafts(cancel <-chan struct{}, pid uint32, at dentry, other eggs.InodeID) gofuse.Status {
	if !f.drafts.newOutside(at.dir, other) {
		return gofuse.OK
	}
	ctx, done := f.interruptible(cancel, pid)
	defer done()
	e, err := f.client.Lookup(ctx, at.dir, at.name)
	if err != nil {
		return statusOf(err)
	}
	if len(f.drafts.newIn(e.Target)) > 0 {
		return gofuse.Status(syscall.ENOTEMPTY)
	}
	return gofuse.OK
}

// Rename renames a finished file or a directory, or the name that a draft will have.
func (f *fileSystem) Rename(
	cancel <-chan struct{}, in *gofuse.RenameIn, oldName, newName string,
) gofuse.Status {
	from, to := dentry{f.inode(in.NodeId), oldName}, dentry{f.inode(in.Newdir), newName}
	noReplace := in.Flags&unix.RENAME_NOREPLACE != 0
	switch in.Flags {
	case 0, unix.RENAME_NOREPLACE:
	case unix.RENAME_EXCHANGE:
		return f.exchange(from, to, in.Pid)
	default:
		return gofuse.EINVAL
	}
	if len(newName) > eggs.MaxName {
		return gofuse.Status(syscall.ENAMETOOLONG)
	}
	d, over := f.drafts.visible(from, in.Pid)
	other, _ := f.drafts.visible(to, in.Pid)
	if noReplace && other != nil && other != d {
		return gofuse.Status(syscall.EEXIST)
	}
	locked, err := f.lockDrafts([]dentry{from, to}, d, other)
	defer locked.unlock()
	if err != nil {
		return statusOf(err)
	}
	if d != nil {
		if s := d.info(); (!over || d.changeable.Load()) && s.id == 0 && s.unpublished && s.at == from {
			return f.renameDraft(cancel, in.Pid, d, to, noReplace)
		}
	}
	if st := f.noDrafts(cancel, in.Pid, to, from.dir); !st.Ok() && st != gofuse.ENOENT {
		return st // a directory that is not empty is not replaced
	}
	err = f.client.Rename(f.ctx, from.dir, oldName, to.dir, newName, noReplace)
	if err != nil {
		return statusOf(err)
	}
	if f.config.FileTimeout > 0 { // otherwise the kernel's next look-up notes the name
		if e, err := f.client.Lookup(f.ctx, to.dir, to.name); err == nil && e.Attr != nil && !e.Target.IsDir() {
			f.noteName(e.Attr, to)
		}
	}
	if from != to {
		f.drafts.moved(from, to, locked)
		f.openFiles.moved(from, to)
	}
	return gofuse.OK
}

// exchange swaps what two names have. Between two directories that would have to be atomic over two shards, which is
// not supported; and a file that is still being made cannot be exchanged.
func (f *fileSystem) exchange(a, b dentry, pid uint32) gofuse.Status {
	if a.dir != b.dir {
		return gofuse.EXDEV
	}
	for _, at := range []dentry{a, b} {
		if d, _ := f.drafts.visible(at, pid); d != nil && d.info().unpublished {
			return gofuse.EBUSY
		}
	}
	locked, err := f.lockDrafts([]dentry{a, b})
	defer locked.unlock()
	if err == nil {
		err = f.client.Exchange(f.ctx, a.dir, a.name, b.name)
	}
	if err != nil {
		return statusOf(err)
	}
	if a != b {
		f.drafts.exchanged(a, b)
		f.openFiles.exchanged(a, b)
	}
	return gofuse.OK
}

// renameDraft changes the name that a draft of a new name will get. Other mounts see neither the old name nor the new
// one before it is published. io is held.
func (f *fileSystem) renameDraft(
	cancel <-chan struct{}, pid uint32, d *draft, to dentry, noReplace bool,
) gofuse.Status {
	ctx, done := f.interruptible(cancel, pid)
	defer done()
	e, err := f.client.Lookup(ctx, to.dir, to.name)
	there := err == nil
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return statusOf(err)
	}
	if there && e.Target.IsDir() {
		return gofuse.EISDIR
	}
	if noReplace && there {
		return gofuse.Status(syscall.EEXIST)
	}
	changeable, err := f.mayChange(ctx, to.dir)
	if err == nil && noReplace {
		if err := d.reserve(ctx, to); err != nil {
			return statusOf(err)
		}
	}
	if s := d.info(); err == nil && s.replaces && d.changeable.Load() { // what it had displaced must not come back
		err = f.client.Unlink(f.ctx, s.at.dir, s.at.name, 0)
	}
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return statusOf(err)
	}
	if !noReplace {
		d.unreserve()
	}
	f.drafts.unlinkAll(to, d)
	f.openFiles.moved(d.info().at, to)
	ds := f.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.move(d, to)
	d.replaces = there
	d.change.displaces = true
	d.changeable.Store(changeable)
	return gofuse.OK
}
