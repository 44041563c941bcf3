package vfs

import (
	"context"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// Mkdir creates a directory.
func (f *FS) Mkdir(c Caller, dir eggs.InodeID, name string, mode uint32) (Entry, error) {
	o := f.options(c, dir, mode)
	if f.inherits(dir) {
		o.Mode |= modeSetGID
	}
	a, err := f.client.Mkdir(f.ctx, dir, name, o)
	if err != nil {
		return Entry{}, err
	}
	f.client.Prepare(a.ID)
	f.names.put(a.ID, dentry{dir, name})
	return f.entry(&a), nil
}

// Symlink creates a symlink.
func (f *FS) Symlink(c Caller, dir eggs.InodeID, name, target string) (Entry, error) {
	a, err := f.client.Symlink(f.ctx, dir, name, target, f.options(c, dir, 0o777))
	if err != nil {
		return Entry{}, err
	}
	return f.entry(&a), nil
}

// Mknod creates an empty file, and publishes it at once, since there is no close to wait for.
func (f *FS) Mknod(c Caller, dir eggs.InodeID, name string, mode uint32) (Entry, error) {
	o := f.options(c, dir, mode)
	o.Exclusive = true
	w, err := f.client.Create(f.ctx, dir, name, o)
	if err != nil {
		return Entry{}, err
	}
	if _, err := w.Close(f.ctx); err != nil {
		w.Abort()
		return Entry{}, err
	}
	a, err := f.client.Stat(f.ctx, w.ID())
	if err != nil {
		return Entry{}, err
	}
	f.names.put(a.ID, dentry{dir, name})
	return f.entry(&a), nil
}

// Unlink removes a name: a draft's, a finished file's, or both.
func (f *FS) Unlink(c Caller, dir eggs.InodeID, name string) error {
	at := dentry{dir, name}
	d, over := f.drafts.visible(at, c.PID)
	locked, err := f.lockDrafts([]dentry{at}, d)
	defer locked.unlock()
	if err != nil {
		return err
	}
	if d != nil && !over && d.id == 0 {
		f.drafts.unlinkAll(at, nil)
		f.openFiles.moved(at, dentry{})
		return nil
	}
	err = f.client.Unlink(f.ctx, at.dir, name, 0)
	if err != nil && (d == nil || eggs.KindOf(err) != eggs.NotExist) {
		return err
	}
	f.drafts.unlinkAll(at, nil)
	f.openFiles.moved(at, dentry{})
	return nil
}

// Rmdir removes an empty directory; one in which this mount is making a file is not empty.
func (f *FS) Rmdir(ctx context.Context, dir eggs.InodeID, name string) error {
	if err := f.noDrafts(ctx, dentry{dir, name}, dir); err != nil {
		return err
	}
	return f.client.Rmdir(f.ctx, dir, name)
}

// noDrafts fails when this mount is making a file in the directory that at names, unless that directory is
// other. It asks the cluster only when there is a draft that may be in it.
func (f *FS) noDrafts(ctx context.Context, at dentry, other eggs.InodeID) error {
	if !f.drafts.newOutside(at.dir, other) {
		return nil
	}
	e, err := f.client.Lookup(ctx, at.dir, at.name)
	if err != nil {
		return err
	}
	if len(f.drafts.newIn(e.Target)) > 0 {
		return eggs.NotEmpty
	}
	return nil
}

// Rename renames a finished file or a directory, or the name that a draft will have. flags are renameat2(2)'s.
func (f *FS) Rename(
	ctx context.Context, c Caller, oldDir eggs.InodeID, oldName string, newDir eggs.InodeID, newName string,
	flags uint32,
) error {
	from, to := dentry{oldDir, oldName}, dentry{newDir, newName}
	noReplace := flags&unix.RENAME_NOREPLACE != 0
	switch flags {
	case 0, unix.RENAME_NOREPLACE:
	case unix.RENAME_EXCHANGE:
		return f.exchange(from, to, c.PID)
	default:
		return eggs.Invalid
	}
	if len(newName) > eggs.MaxName {
		return eggs.NameTooLong
	}
	d, over := f.drafts.visible(from, c.PID)
	other, _ := f.drafts.visible(to, c.PID)
	if noReplace && other != nil && other != d {
		return eggs.Exist
	}
	locked, err := f.lockDrafts([]dentry{from, to}, d, other)
	defer locked.unlock()
	if err != nil {
		return err
	}
	if d != nil {
		if s := d.info(); (!over || d.changeable.Load()) && s.id == 0 && s.unpublished && s.at == from {
			return f.renameDraft(ctx, d, to, noReplace)
		}
	}
	if err := f.noDrafts(ctx, to, from.dir); err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err // a directory that is not empty is not replaced
	}
	err = f.client.Rename(f.ctx, from.dir, oldName, to.dir, newName, noReplace)
	if err != nil {
		return err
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
	return nil
}

// exchange swaps what two names have. Between two directories that would have to be atomic over two shards, which is
// not supported; and a file that is still being made cannot be exchanged.
func (f *FS) exchange(a, b dentry, pid uint32) error {
	if a.dir != b.dir {
		return eggs.CrossDir
	}
	for _, at := range []dentry{a, b} {
		if d, _ := f.drafts.visible(at, pid); d != nil && d.info().unpublished {
			return eggs.Busy
		}
	}
	locked, err := f.lockDrafts([]dentry{a, b})
	defer locked.unlock()
	if err == nil {
		err = f.client.Exchange(f.ctx, a.dir, a.name, b.name)
	}
	if err != nil {
		return err
	}
	if a != b {
		f.drafts.exchanged(a, b)
		f.openFiles.exchanged(a, b)
	}
	return nil
}

// renameDraft changes the name that a draft of a new name will get. Other mounts see neither the old name nor the new
// one before it is published. io is held.
func (f *FS) renameDraft(ctx context.Context, d *draft, to dentry, noReplace bool) error {
	e, err := f.client.Lookup(ctx, to.dir, to.name)
	there := err == nil
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	if there && e.Target.IsDir() {
		return eggs.IsDir
	}
	if noReplace && there {
		return eggs.Exist
	}
	changeable, err := f.mayChange(ctx, to.dir)
	if err == nil && noReplace {
		if err := d.reserve(ctx, to); err != nil {
			return err
		}
	}
	if s := d.info(); err == nil && s.replaces && d.changeable.Load() { // what it had displaced must not come back
		err = f.client.Unlink(f.ctx, s.at.dir, s.at.name, 0)
	}
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err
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
	return nil
}
