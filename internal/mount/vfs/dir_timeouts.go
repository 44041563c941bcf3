package vfs

import (
	"time"

	"eggsfs/client"
	"eggsfs/internal/client/private"
)

// dirEntry is the answer to a request that has found a directory under a name. age is how long ago it was read.
func (fs *FS) dirEntry(at dentry, a *client.Attr, age time.Duration) Entry {
	if !fs.config.PinDirs {
		left := fs.config.DirTimeout - age
		return Entry{fs.attr(a, max(left, tick)), left}
	}
	return Entry{fs.attr(a, fs.dirTimeout(a)), private.Of(fs.client).PinName(at.dir, at.name, a.ID)}
}

// dirTimeout returns how long the kernel may cache these attributes of a directory.
func (fs *FS) dirTimeout(a *client.Attr) time.Duration {
	if !fs.config.PinDirs {
		return fs.config.DirTimeout
	}
	return private.Of(fs.client).PinPermissions(private.Permissions{
		Dir: a.ID, Mode: a.Mode, UID: a.UID, GID: a.GID, Xattrs: a.Xattrs,
	})
}
