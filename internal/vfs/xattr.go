package vfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
)

// SetXattr sets an extended attribute. create and replace are the flags of setxattr(2).
func (f *FS) SetXattr(node eggs.InodeID, name string, value []byte, create, replace bool) error {
	value = append([]byte{}, value...)
	if d := f.drafts.node(node); d != nil {
		return d.setXattr(name, value, create, replace)
	}
	err := f.setPublishedXattr(node, f.versions.of(node), name, value, create, replace)
	if err == nil {
		// A draft without space for it keeps its own.
		f.forReplacing(node, func(d *draft) { _ = d.setXattr(name, value, false, false) })
	}
	return err
}

// RemoveXattr removes an extended attribute.
func (f *FS) RemoveXattr(node eggs.InodeID, name string) error {
	if d := f.drafts.node(node); d != nil {
		return d.removeXattr(name)
	}
	err := f.removePublishedXattr(node, f.versions.of(node), name)
	if err == nil {
		f.forReplacing(node, func(d *draft) { _ = d.removeXattr(name) }) // the draft may have none of that name
	}
	return err
}

// setXattr sets an attribute of the draft, and of what was published of it.
func (d *draft) setXattr(name string, value []byte, create, replace bool) error {
	d.io.Lock()
	defer d.io.Unlock()
	if s := d.info(); !s.unpublished {
		return d.fs.setPublishedXattr(d.node, s.id, name, value, create, replace)
	}
	visible, err := d.visibleVersion()
	if err != nil {
		return err
	}
	xattrs := d.snapshot().Xattrs
	_, there := xattrs[name]
	limit := eggs.MaxXattrBytes
	if d.changeable.Load() {
		limit = client.MaxChangeableXattrBytes
	}
	fail := func(k eggs.Kind) error {
		return &eggs.Error{Op: "fuse.setxattr", Inode: d.node, Name: name, Kind: k}
	}
	switch {
	case create && there:
		return fail(eggs.Exist)
	case replace && !there:
		return fail(eggs.NotExist)
	case !xattrFits(xattrs, name, value, limit):
		return fail(eggs.TooLarge)
	}
	if visible != 0 {
		if err := d.fs.setPublishedXattr(d.node, visible, name, value, create, replace); err != nil {
			return err
		}
		d.change.attr.Xattrs = withXattr(d.change.attr.Xattrs, name, value)
	}
	d.meta.Lock()
	defer d.meta.Unlock()
	d.xattrs = withXattr(d.xattrs, name, value)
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
func (f *FS) checkChangeableXattr(node, id eggs.InodeID, name string, value []byte) error {
	at, named := f.names.get(node)
	if !named || node.Kind() != eggs.KindFile {
		return nil
	}
	if may, err := f.mayChange(f.ctx, at.dir); !may {
		return err
	}
	a, err := f.client.Stat(f.ctx, id)
	if err == nil && !xattrFits(a.Xattrs, name, value, client.MaxChangeableXattrBytes) {
		return &eggs.Error{Op: "fuse.setxattr", Inode: node, Name: name, Kind: eggs.TooLarge}
	}
	return err
}

// checkIdentityFits refuses to change a file whose attributes leave no space for its identity. It got them before it
// became changeable, or from another kind of client. io is held.
func (d *draft) checkIdentityFits() error {
	n := client.XattrBytes(d.snapshot().Xattrs)
	if n <= client.MaxChangeableXattrBytes {
		return nil
	}
	d.fs.log.Warn("a file cannot be changed until it has fewer extended attributes", "name", d.info().at.name,
		"bytes", n, "max", client.MaxChangeableXattrBytes)
	return eggs.E("fuse.write", eggs.NoSpace, "the extended attributes exceed the limit of a changeable file")
}

func withXattr(xattrs map[string][]byte, name string, value []byte) map[string][]byte {
	if xattrs == nil {
		xattrs = map[string][]byte{}
	}
	xattrs[name] = value
	return xattrs
}

func (d *draft) removeXattr(name string) error {
	d.io.Lock()
	defer d.io.Unlock()
	if s := d.info(); !s.unpublished {
		return d.fs.removePublishedXattr(d.node, s.id, name)
	}
	visible, err := d.visibleVersion()
	if err != nil {
		return err
	}
	if _, there := d.change.attr.Xattrs[name]; there && visible != 0 {
		if err := d.fs.removePublishedXattr(d.node, visible, name); err != nil {
			return err
		}
		delete(d.change.attr.Xattrs, name)
	}
	d.meta.Lock()
	defer d.meta.Unlock()
	if _, ok := d.xattrs[name]; !ok {
		return &eggs.Error{Op: "fuse.removexattr", Inode: d.node, Name: name, Kind: eggs.NotExist}
	}
	delete(d.xattrs, name)
	return nil
}
