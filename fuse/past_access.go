package fuse

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/past"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/mount/procfs"
)

// The kernel checks a past time against the attributes that the mount shows, which are those of now. The handlers add
// the checks of package past: below .snapshot/TIME, and everywhere in a mount with Config.At.

// openToExecute is __FMODE_EXEC, which execve(2) adds to the flags of its OPEN.
const openToExecute = 0x20

func userOf(in *gofuse.InHeader) acl.Credentials {
	return acl.Credentials{UID: in.Uid, GID: in.Gid, Groups: sync.OnceValues(func() ([]uint32, bool) {
		return procfs.Groups(in.Pid, in.Uid)
	})}
}

// pastDir returns the place of a directory's node. Its time is 0 unless the node is of a past time.
func (f *fileSystem) pastDir(node uint64) past.Place {
	if n := f.snapshots.get(node); n != nil {
		return past.Place{At: n.at, Dir: n.id}
	}
	return past.Place{At: f.config.At, Dir: f.inode(node)}
}

// checkPastLookup returns the error of a lookup that has found an inode or has failed, and for how long the kernel may
// cache the name at most.
func (f *fileSystem) checkPastLookup(
	ctx context.Context, in *gofuse.InHeader, name string, found *client.Attr, failed error,
) (limit time.Duration, err error) {
	at := f.pastDir(in.NodeId)
	isAbsent := eggs.KindOf(failed) == eggs.NotExist || errors.Is(failed, history.ErrErased)
	if at.At == 0 || failed != nil && !isAbsent {
		return math.MaxInt64, failed
	}
	at.Name = name
	if failed != nil {
		found = &client.Attr{}
	}
	if limit, err = f.users.past.CheckLookup(ctx, userOf(in), at, found.ID, found.UID); err != nil {
		return 0, err
	}
	return limit, failed
}

func (f *fileSystem) checkPastList(cancel <-chan struct{}, in *gofuse.InHeader) error {
	at := f.pastDir(in.NodeId)
	if at.At == 0 {
		return nil
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	return f.users.past.CheckList(ctx, userOf(in), at)
}

func (f *fileSystem) checkPastOpen(ctx context.Context, in *gofuse.OpenIn) error {
	if in.Flags&openToExecute != 0 {
		return f.checkPastFile(ctx, &in.InHeader, acl.Execute)
	}
	return f.checkPastFile(ctx, &in.InHeader, acl.Read)
}

// checkPastXattrs precedes the reading of extended attributes other than ACLs, which needs the right to read.
func (f *fileSystem) checkPastXattrs(cancel <-chan struct{}, in *gofuse.InHeader) error {
	at := f.pastDir(in.NodeId)
	if at.At == 0 || at.Dir.IsDir() {
		return f.checkPastList(cancel, in)
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	return f.checkPastFile(ctx, in, acl.Read)
}

func (f *fileSystem) checkPastFile(ctx context.Context, in *gofuse.InHeader, want uint32) error {
	var at past.Place
	var version eggs.InodeID
	switch n := f.snapshots.get(in.NodeId); {
	case n != nil:
		at, version = past.Place{At: n.at, Dir: n.parentID, Name: n.key.name}, n.id
	case f.config.At != 0 && in.Uid != 0:
		var named bool
		at.At = f.config.At
		if at.Dir, at.Name, version, named = f.vfs.NameOf(f.inode(in.NodeId)); !named {
			return eggs.Stale // the kernel looks the name up again
		}
	}
	if at.At == 0 {
		return nil
	}
	return f.users.past.CheckOpen(ctx, userOf(in), at, version, want)
}
