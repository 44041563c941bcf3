package vfs

import (
	"cmp"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// link(2) creates a second file that shares the spans of the first, and shows its inode number. One file with two names
// would be unsafe: an OPEN with O_TRUNC names only a node, so it could replace the wrong name. See docs/adr/0048.

// ErrNoLink is the error of a link(2) that is not possible. Programs then copy or rename the file.
var ErrNoLink = eggs.E("fuse.link", eggs.Unsupported, "the file cannot be linked")

// releaseWait is longer than the kernel takes from the close of a file to its RELEASE, on a busy machine.
const releaseWait = time.Second

// Link is link(2).
func (fs *FS) Link(c Caller, node, dir eggs.InodeID, name string) (Entry, error) {
	sharer := fs.sharer()
	if fs.config.NoLinks || sharer == nil || node.IsDir() {
		return Entry{}, ErrNoLink
	}
	if err := fs.paths.checkCreate(fs.ctx, c.PID, dir); err != nil {
		return Entry{}, err
	}
	source, err := fs.linkSource(node)
	if err != nil {
		return Entry{}, err
	}
	mark := eggs.HardLink{Number: linkNumber(&source), Shared: true, Partner: source.ID}
	id, err := fs.clone(sharer, &source, dentry{dir, name}, mark)
	if err != nil {
		return Entry{}, fs.createError(c, dentry{dir, name}, err)
	}
	// Not before the name exists: programs that lock by link(2) trust st_nlink more than its result.
	if mark.Partner = id; source.HardLink.Partner != 0 {
		mark.Partner = eggs.ManyPartners
	}
	if err := sharer.SetHardLink(fs.ctx, source.ID, mark); err != nil {
		fs.log.Warn("the source of a link shows one link only", "inode", source.ID, "err", err)
	}
	if fs.config.FileTimeout > 0 { // the kernel expects the entry to be the source's node, and keeps its attributes
		fs.kernel.InvalidatePages(node)
	}
	if err := fs.checkSource(sharer, node, &source, id); err != nil {
		return Entry{}, err
	}
	return fs.newEntry(id, dentry{dir, name})
}

// checkSource gives a link a number of its own if the next version of its source has missed the mark, and so kept the
// number. A mount whose version is committed after this check finds the mark: see checkReplaced.
func (fs *FS) checkSource(sharer Sharer, node eggs.InodeID, source *client.Attr, link eggs.InodeID) error {
	at, named := fs.names.get(node)
	if !named || source.Special.Valid() {
		return nil
	}
	now, err := fs.lookupVersion(fs.ctx, at, nodeOf(source))
	if now == nil || now.ID == source.ID || linkNumber(now) != linkNumber(source) {
		return err
	}
	return sharer.SetHardLink(fs.ctx, link, eggs.HardLink{Number: uint64(link)})
}

// checkReplaced sets the number of the version that was just published. It gets another one than it was sent with if
// the version that it replaces, which is f.base, has been linked meanwhile. io is held.
func (f *file) checkReplaced(sent *client.Succession) {
	l, late, sharer := eggs.HardLink{Number: sent.Number}, f.base.HardLink.Next(f.base.ID), f.fs.sharer()
	if sharer != nil && sent.Replaces == f.base.ID && f.base.HardLink.Shared && late != l {
		if err := sharer.SetHardLink(f.fs.ctx, f.id, late); err != nil {
			f.fs.log.Warn("a changed file has the inode number of its link", "inode", f.id, "err", err)
		} else {
			l = late
		}
	}
	f.meta.Lock()
	defer f.meta.Unlock()
	f.attr.HardLink = l
}

// linkSource returns the published version that a node shows. It refuses a file that is open for writing, since the
// other name would lack what is written later.
func (fs *FS) linkSource(node eggs.InodeID) (client.Attr, error) {
	if err := fs.update(fs.ctx, node); err != nil {
		return client.Attr{}, err
	}
	var id eggs.InodeID
	if f := fs.inodes.file(node); f == nil {
		id = fs.inodes.versionOf(node)
	} else if id = f.awaitClosed(); id == 0 {
		return client.Attr{}, ErrNoLink
	}
	a, err := fs.client.Stat(fs.ctx, id)
	switch {
	case err != nil:
		return a, err
	case a.Transient:
		return a, eggs.NotExist
	case client.XattrBytes(a.Xattrs) > client.MaxChangeableXattrBytes-fileattr.LinkBytes:
		return a, ErrNoLink
	}
	return a, nil
}

// awaitClosed returns what was published of the file, or 0 if a program may still write to it.
func (f *file) awaitClosed() eggs.InodeID {
	for start := time.Now(); ; time.Sleep(startTick) {
		f.io.RLock()
		s := f.info()
		done := f.unclosed == 0 && !s.unpublished && f.err == nil
		open := slices.ContainsFunc(f.writable, func(h *Handle) bool { return h.closed.Load() == 0 })
		f.io.RUnlock()
		if done {
			return s.id
		}
		if open || s.ended || time.Since(start) > releaseWait {
			return 0
		}
	}
}

// linkNumber returns the inode number that all mounts show for a published file.
func linkNumber(a *client.Attr) uint64 { return cmp.Or(a.HardLink.Number, uint64(nodeOf(a))) }

// clone publishes a copy of a file or symlink, with all its attributes, under a name that must be free.
func (fs *FS) clone(sharer Sharer, a *client.Attr, at dentry, mark eggs.HardLink) (eggs.InodeID, error) {
	o := client.CreateOptions{
		Mode: a.Mode, UID: a.UID, GID: a.GID, Mtime: a.Mtime, IfAbsent: true, Unregistered: true,
		Special: a.Special, HardLink: mark,
	}
	if a.ID.Kind() == eggs.KindSymlink {
		made, err := fs.client.Symlink(fs.ctx, at.dir, at.name, a.Symlink, o)
		if err == nil {
			err = sharer.SetHardLink(fs.ctx, made.ID, mark)
		}
		return made.ID, err
	}
	w, err := sharer.CreateCopy(fs.ctx, a, at.dir, at.name, o)
	if err != nil {
		return 0, err
	}
	w.SetAttr(client.SetAttr{Atime: &a.Atime})
	w.SetXattrs(a.Xattrs)
	if a.Special.Valid() { // it has no content, so both names can be one node: the same pipe or socket to the kernel
		w.(Writer).Succeed(client.Succession{First: nodeOf(a)})
	}
	_, err = w.Close(fs.ctx)
	return w.ID(), err
}

// beforeRemoval is called before a name is unlinked or replaced, and its result afterwards. If the file was one of a
// pair, that makes the other one show one link.
func (fs *FS) beforeRemoval(at dentry) func(error) {
	var e client.Entry
	sharer := fs.sharer()
	if sharer != nil && fs.sawLinks.Load() {
		e, _ = fs.client.Lookup(fs.ctx, at.dir, at.name) // the removal reports an error
	}
	return func(err error) {
		if err != nil || e.Attr == nil || !e.Attr.HardLink.Partner.Valid() {
			return
		}
		other, err := fs.client.Stat(fs.ctx, e.Attr.HardLink.Partner)
		if err == nil && !other.Transient && other.HardLink.Partner == e.Target {
			other.HardLink.Partner = 0
			err = sharer.SetHardLink(fs.ctx, other.ID, other.HardLink)
			if fs.config.FileTimeout > 0 { // in the background: a rename may hold the lock that writeback needs
				go fs.kernel.InvalidatePages(fs.inodes.nodeFor(nodeOf(&other)))
			}
		}
		if err != nil && eggs.KindOf(err) != eggs.NotExist {
			fs.log.Warn("a file shows a link too many", "inode", e.Attr.HardLink.Partner, "err", err)
		}
	}
}

// inoOf returns st_ino, given attributes whose ID is the node.
func inoOf(a *client.Attr) uint64 { return cmp.Or(a.HardLink.Number, uint64(a.ID)) }

// noteShown records what the kernel is about to be told of a node. A linked file that is open for a change shows the
// number of its next version already: SQLite refuses to write if the number changes after it has opened the file.
func (fs *FS) noteShown(a *client.Attr) {
	if a.HardLink != (eggs.HardLink{}) {
		fs.sawLinks.Store(true)
	}
	if fs.sawLinks.Load() {
		if f := fs.inodes.file(a.ID); f != nil {
			if a.HardLink.Shared && f.anyUnclosed.Load() && f.isChangeable() {
				a.HardLink = a.HardLink.Next(f.info().id)
			}
			f.shown.Store(inoOf(a))
		}
	}
}

// ino returns the inode number by which /proc shows the open file.
func (f *file) ino() uint64 { return cmp.Or(f.shown.Load(), uint64(f.node)) }

// nodeIfLinks returns procfs.Close.Node. Inode numbers tell files apart unless there are links.
func (f *file) nodeIfLinks() uint64 {
	if f.fs.sawLinks.Load() {
		return uint64(f.node)
	}
	return 0
}
