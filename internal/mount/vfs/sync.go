package vfs

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
)

// Sync waits until all changes that write-behind has acknowledged are durable. It reports the losses of all users.
func (fs *FS) Sync() error { return fs.client.Sync(fs.ctx) }

// FsyncDir is Sync for the fsync(2) of a directory. Only root is told of other users' losses.
func (fs *FS) FsyncDir(c Caller) error {
	return fs.syncFor(backlog.Caller{UID: c.UID, WholeMount: true})
}

// SyncCommand answers mountctl.Sync.
func (fs *FS) SyncCommand(c Caller) error {
	return fs.syncFor(backlog.Caller{UID: c.UID, WholeMount: true, Level: backlog.Command})
}

// syncFile is Sync for a user's fsync(2) of a published version, or of an unpublished file if that is 0.
func (fs *FS) syncFile(uid uint32, version eggs.InodeID) error {
	return fs.syncFor(backlog.Caller{UID: uid, File: version})
}

func (fs *FS) syncFor(c backlog.Caller) error { return fs.client.Sync(backlog.WithCaller(fs.ctx, c)) }

// forUser returns the context for a change whose loss is reported to a user.
func forUser(ctx context.Context, uid uint32) context.Context {
	return backlog.WithCaller(ctx, backlog.Caller{UID: uid})
}

// forWriters returns the context for a change whose loss is reported to all who have a part in the version. io is held.
func (f *file) forWriters() context.Context { return backlog.WithCaller(f.fs.ctx, f.changedBy) }

// noteWriter precedes a user's change or fsync(2) of the file. io is held.
func (f *file) noteWriter(uid uint32) {
	switch {
	case !f.state.unpublished():
		f.changedBy = backlog.Caller{UID: uid}
	case uid != f.changedBy.UID:
		others := slices.DeleteFunc(f.changedBy.Users(), func(u uint32) bool { return u == uid })
		f.changedBy = backlog.Caller{UID: uid, CoWriters: others}
	}
}
