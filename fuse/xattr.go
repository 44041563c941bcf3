package fuse

import (
	"strings"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/mount/mountctl"
)

// userXattr reports whether an extended attribute other than an ACL is stored. The others belong to the kernel's
// own machinery, or need a privilege that has no meaning across machines.
func userXattr(name string) bool { return strings.HasPrefix(name, "user.") }

// GetXAttr reads an extended attribute. The answer for an unknown namespace is ENOTSUP: "ls -l" asks for the label
// of each file, and stops at the first ENOTSUP. With ENODATA it would look every name up once more.
func (f *fileSystem) GetXAttr(
	cancel <-chan struct{}, in *gofuse.InHeader, name string, dest []byte,
) (uint32, gofuse.Status) {
	defer f.observe(opGetXattr, time.Now())
	if name == settingsXattr && in.NodeId == gofuse.FUSE_ROOT_ID {
		return replyJSON(dest, f.config.Settings)
	}
	if strings.HasPrefix(name, mountctl.Prefix) {
		return f.getDirAttr(cancel, in, name, dest)
	}
	if f.isACL(name) {
		return f.getACL(cancel, in, name, dest)
	}
	if !userXattr(name) {
		return 0, gofuse.ENOTSUP // the kernel asks at the first write to a file, so this must not cost a request
	}
	if err := f.checkPastXattrs(cancel, in); err != nil {
		return 0, statusOf(err)
	}
	return f.getStored(cancel, in, name, dest)
}

func (f *fileSystem) getStored(
	cancel <-chan struct{}, in *gofuse.InHeader, name string, dest []byte,
) (uint32, gofuse.Status) {
	a, err := f.stat(cancel, in, f.vfs.Stat)
	if err != nil {
		return 0, statusOf(err)
	}
	value, ok := a.Xattrs[name]
	if !ok {
		return 0, gofuse.ENODATA
	}
	return replyBytes(dest, value)
}

// ListXAttr lists the names of extended attributes, each with a NUL.
func (f *fileSystem) ListXAttr(cancel <-chan struct{}, in *gofuse.InHeader, dest []byte) (uint32, gofuse.Status) {
	a, err := f.stat(cancel, in, f.vfs.Stat)
	if err != nil {
		return 0, statusOf(err)
	}
	var names []byte
	for name := range a.Xattrs {
		if !acl.IsName(name) || !f.config.NoACL {
			names = append(append(names, name...), 0)
		}
	}
	return replyBytes(dest, names)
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

// SetXAttr sets an extended attribute.
func (f *fileSystem) SetXAttr(_ <-chan struct{}, in *gofuse.SetXAttrIn, name string, value []byte) gofuse.Status {
	return f.mutate(opSetXattr, in.NodeId, func(id eggs.InodeID) gofuse.Status {
		if f.isACL(name) {
			clearSetGID := in.Uid != 0
			if f.kernel.has(gofuse.CAP_SETXATTR_EXT) {
				clearSetGID = in.SetXAttrFlags&killSetGID != 0
			}
			return f.setACL(&in.InHeader, name, value, clearSetGID)
		}
		if name == mountctl.FilesAttr {
			return f.setFiles(&in.InHeader, string(value))
		}
		if !userXattr(name) {
			return gofuse.ENOTSUP
		}
		create, replace := in.Flags&unix.XATTR_CREATE != 0, in.Flags&unix.XATTR_REPLACE != 0
		return xattrStatus(f.vfs.SetXattr(id, name, value, create, replace))
	})
}

// RemoveXAttr removes an extended attribute.
func (f *fileSystem) RemoveXAttr(_ <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	return f.mutate(unmeasured, in.NodeId, func(id eggs.InodeID) gofuse.Status {
		if f.isACL(name) {
			return f.setACL(in, name, nil, false)
		}
		if !userXattr(name) {
			return gofuse.ENOTSUP
		}
		return xattrStatus(f.vfs.RemoveXattr(id, name))
	})
}

// replyBytes copies a value, or returns the size that it needs.
func replyBytes(dest, value []byte) (uint32, gofuse.Status) {
	if len(dest) < len(value) {
		return uint32(len(value)), gofuse.ERANGE
	}
	return uint32(copy(dest, value)), gofuse.OK
}
