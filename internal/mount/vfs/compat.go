package vfs

import (
	"context"

	"eggsfs/eggs"
)

// This file has the fallbacks for clusters without registrations, shared spans or hard links.

// maxFreeTries is how often a first version may be refused although its name looks free. Below protocol 8 another
// mount's reservation has that effect. The version then takes the name unconditionally, as any plain create does.
const maxFreeTries = 3

// checkNoNewFiles fails when this mount is creating a file in the directory that at names, unless that directory is
// other. It asks the cluster only when there is an unpublished file that may be in it. From protocol 8 on, which also
// shares locks, the file's registration has the shard refuse the removal instead.
func (fs *FS) checkNoNewFiles(ctx context.Context, at dentry, other eggs.InodeID) error {
	if fs.client.SharesLocks() || !fs.inodes.newOutside(at.dir, other) {
		return nil
	}
	e, err := fs.client.Lookup(ctx, at.dir, at.name)
	if err != nil {
		return err
	}
	if len(fs.inodes.newIn(e.Target)) > 0 {
		return eggs.NotEmpty
	}
	return nil
}

// maxResend is the size in bytes up to which a file is sent again without a close, while the cluster is too old to
// share spans.
const maxResend = 256 << 20

// hasCheapVersions reports whether another version of the file costs little. io is held.
func (f *file) hasCheapVersions() bool {
	return f.fs.client.SharesSpans() || f.body.Size() <= maxResend
}

// supportsLinks reports whether files can have hard links now.
func (fs *FS) supportsLinks() bool { return fs.client.SupportsLinks() }
