package fuse

import (
	"strings"
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// userXattr reports whether an extended attribute is stored. The others belong to the kernel's own machinery, or need a
// privilege that has no meaning across machines.
func userXattr(name string) bool { return strings.HasPrefix(name, "user.") }

// GetXAttr reads an extended attribute. The answer for all but user.* is ENOTSUP: "ls -l" asks for an ACL and a label
// of each file, and stops at the first ENOTSUP. With ENODATA it would look every name up three times.
func (f *fileSystem) GetXAttr(
	cancel <-chan struct{}, in *gofuse.InHeader, name string, dest []byte,
) (uint32, gofuse.Status) {
	if name == settingsXattr && in.NodeId == gofuse.FUSE_ROOT_ID {
		return f.getSettings(dest)
	}
	if !userXattr(name) {
		return 0, gofuse.ENOTSUP // the kernel asks at the first write to a file, so this must not cost a request
	}
	a, err := f.attrOf(cancel, in)
	if err != nil {
		return 0, statusOf(err)
	}
	value, ok := a.Xattrs[name]
	if !ok {
		return 0, gofuse.ENODATA
	}
	if len(dest) < len(value) {
		return uint32(len(value)), gofuse.ERANGE
	}
	return uint32(copy(dest, value)), gofuse.OK
}

// ListXAttr lists the names of extended attributes, each with a NUL.
func (f *fileSystem) ListXAttr(cancel <-chan struct{}, in *gofuse.InHeader, dest []byte) (uint32, gofuse.Status) {
	a, err := f.attrOf(cancel, in)
	if err != nil {
		return 0, statusOf(err)
	}
	var names []byte
	for name := range a.Xattrs {
		names = append(append(names, name...), 0)
	}
	if len(dest) < len(names) {
		return uint32(len(names)), gofuse.ERANGE
	}
	return uint32(copy(dest, names)), gofuse.OK
}

// SetXAttr sets an extended attribute.
func (f *fileSystem) SetXAttr(
	_ <-chan struct{}, in *gofuse.SetXAttrIn, name string, value []byte,
) gofuse.Status {
	if !userXattr(name) {
		return gofuse.ENOTSUP
	}
	create, replace := in.Flags&unix.XATTR_CREATE != 0, in.Flags&unix.XATTR_REPLACE != 0
	id := f.inode(in.NodeId)
	if d := f.drafts.node(id); d != nil {
		return xattrStatus(d.setXattr(name, append([]byte{}, value...), create, replace))
	}
	value = append([]byte{}, value...)
	err := f.setPublishedXattr(id, f.versions.of(id), name, value, create, replace)
	if err == nil {
		// A draft without room for it keeps its own.
		f.forReplacing(id, func(d *draft) { _ = d.setXattr(name, value, false, false) })
	}
	return xattrStatus(err)
}

// RemoveXAttr removes an extended attribute.
func (f *fileSystem) RemoveXAttr(_ <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	if !userXattr(name) {
		return gofuse.ENOTSUP
	}
	id := f.inode(in.NodeId)
	if d := f.drafts.node(id); d != nil {
		return xattrStatus(d.removeXattr(name))
	}
	err := f.removePublishedXattr(id, f.versions.of(id), name)
	if err == nil {
		f.forReplacing(id, func(d *draft) { _ = d.removeXattr(name) }) // the draft may have none of that name
	}
	return xattrStatus(err)
}

// xattrStatus is statusOf, with the errnos that xattr(7) has for two of the kinds.
func xattrStatus(err error) gofuse.Status {
	switch eggs.KindOf(err) {
	case eggs.TooLarge:
		return gofuse.Status(syscall.ENOSPC)
	case eggs.NotExist:
		return gofuse.ENODATA
	}
	return statusOf(err)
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
func (f *fileSystem) checkChangeableXattr(node, id eggs.InodeID, name string, value []byte) error {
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
