package vfs

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// SetXattr sets an extended attribute. create and replace are the flags of setxattr(2). See also SetACL.
func (fs *FS) SetXattr(node eggs.InodeID, name string, value []byte, create, replace bool) error {
	value = append([]byte{}, value...)
	return fs.changeXattr("fuse.setxattr", node,
		func(f *file) error {
			return f.setXattr(name, value, create && f.node == node, replace && f.node == node)
		},
		func(id eggs.InodeID) error { return fs.setPublishedXattr(node, id, name, value, create, replace) })
}

// RemoveXattr removes an extended attribute.
func (fs *FS) RemoveXattr(node eggs.InodeID, name string) error {
	return fs.changeXattr("fuse.removexattr", node, func(f *file) error { return f.removeXattr(name) },
		func(id eggs.InodeID) error { return fs.changePublishedXattr(node, id, removalOf(name)) })
}

func (fs *FS) changeXattr(op string, node eggs.InodeID, open func(*file) error, closed func(eggs.InodeID) error) error {
	if f := fs.inodes.file(node); f != nil {
		if err := f.requireResolved(op, false); err != nil {
			return err
		}
		return fs.xattrError(node, open(f))
	}
	err := closed(fs.inodes.versionOf(node))
	if err == nil {
		fs.forEachReplacement(node, func(f *file) { _ = open(f) }) // it may lack the attribute, or space for it
	}
	return fs.xattrError(node, err)
}

// xattrError tells a missing attribute from a missing file or directory. The shard reports both as Kind NotExist.
func (fs *FS) xattrError(node eggs.InodeID, err error) error {
	if eggs.KindOf(err) != eggs.NotExist || node.IsDir() {
		return fs.paths.attrError(node, err)
	}
	id := fs.inodes.versionOf(node)
	if f := fs.inodes.file(node); f != nil {
		s := f.info()
		if id = s.id; s.unpublished || id == 0 {
			return err
		}
	}
	if _, gone := fs.client.Stat(fs.ctx, id); eggs.KindOf(gone) == eggs.NotExist {
		return eggs.Stale
	}
	return err
}

// setXattr sets an attribute of the open file, and of what was published of it.
func (f *file) setXattr(name string, value []byte, create, replace bool) error {
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.catchUpAttr(); err != nil {
		return err
	}
	deferred, err := f.beforeSetXattr(name, value)
	if err != nil {
		return err
	}
	if s := f.info(); !s.unpublished {
		if err := f.fs.setPublishedXattr(f.node, s.id, name, value, create, replace); err != nil || name != acl.Access {
			return err
		}
		a, err := statVersion(f.fs.ctx, f, s.id) // as after a chmod
		if err == nil {
			f.adoptAttr(&a)
		}
		return err
	}
	visible, err := f.visibleVersion()
	if err != nil {
		return err
	}
	xattrs := f.currentAttr().Xattrs
	_, there := xattrs[name]
	fail := func(k eggs.Kind) error {
		return &eggs.Error{Op: "fuse.setxattr", Inode: f.node, Name: name, Kind: k}
	}
	switch {
	case create && there:
		return fail(eggs.Exist)
	case replace && !there:
		return fail(eggs.NotExist)
	case !xattrFits(xattrs, name, value, f.xattrLimit()):
		return fail(eggs.TooLarge)
	}
	if visible != 0 && !deferred {
		if err := f.setBaseXattr(visible, name, value, create, replace); err != nil {
			return err
		}
	}
	f.meta.Lock()
	defer f.meta.Unlock()
	f.xattrs = withXattr(f.xattrs, &f.attr.Mode, name, value)
	if name == acl.Access {
		f.claim.AttrSet()
		f.attr.Ctime = eggs.TimeOf(time.Now())
	}
	return nil
}

// xattrFits reports whether attributes stay within a limit in bytes when one is set, or at least do not grow.
func xattrFits(xattrs map[string][]byte, name string, value []byte, limit int) bool {
	growth := len(name) + len(value)
	if old, there := xattrs[name]; there {
		growth = len(value) - len(old)
	}
	return growth <= 0 || client.XattrBytes(xattrs)+growth <= limit
}

// checkChangeableXattr refuses an attribute that would leave the next version of a changeable file no space for its
// identity. The shard knows only the limit of all files.
func (fs *FS) checkChangeableXattr(node, id eggs.InodeID, name string, value []byte) error {
	at, named := fs.names.get(node)
	if !named || node.Kind() != eggs.KindFile {
		return nil
	}
	if may, err := fs.mayChange(fs.ctx, at.dir); !may {
		return err
	}
	a, err := fs.client.Stat(fs.ctx, id)
	if err == nil && !xattrFits(a.Xattrs, name, value, client.MaxChangeableXattrBytes) {
		return &eggs.Error{Op: "fuse.setxattr", Inode: node, Name: name, Kind: eggs.TooLarge}
	}
	return err
}

// withXattr sets an attribute of a file, and applies an access ACL to its mode.
func withXattr(xattrs map[string][]byte, mode *uint32, name string, value []byte) map[string][]byte {
	if acl.IsName(name) {
		l, _ := acl.Parse(value) // SetACL has validated it; the kernel gives a file no default ACL
		*mode = l.Mode(*mode)
		return acl.With(xattrs, name, l.Extended())
	}
	if xattrs == nil {
		xattrs = map[string][]byte{}
	}
	xattrs[name] = value
	return xattrs
}

func (f *file) removeXattr(name string) error {
	f.io.Lock()
	defer f.io.Unlock()
	if s := f.info(); !s.unpublished {
		return f.fs.changePublishedXattr(f.node, s.id, removalOf(name))
	}
	if err := f.catchUpAttr(); err != nil {
		return err
	}
	visible, err := f.visibleVersion()
	if err != nil {
		return err
	}
	if _, there := f.base.Xattrs[name]; there && visible != 0 {
		if err := f.fs.changePublishedXattr(f.node, visible, removalOf(name)); err != nil {
			return err
		}
		f.changeBase(func(base *client.Attr) { delete(base.Xattrs, name) })
	}
	f.meta.Lock()
	defer f.meta.Unlock()
	if _, ok := f.xattrs[name]; !ok {
		return &eggs.Error{Op: "fuse.removexattr", Inode: f.node, Name: name, Kind: eggs.NotExist}
	}
	delete(f.xattrs, name)
	return nil
}

func removalOf(name string) *client.XattrChange { return &client.XattrChange{Name: name, Remove: true} }
