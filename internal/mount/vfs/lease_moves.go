package vfs

import (
	"cmp"
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
)

// maxDelegateWait is how long a move waits for a mount that has the delegation of the old directory. That seldom writes
// the file, so a move does not wait for its eviction.
const maxDelegateWait = 2 * time.Second

// followMove takes the lease to the directory to which the file has been moved, probably under the name to. io is held.
func (f *file) followMove(to dentry) error {
	l := f.lease.Load()
	err := f.mode().followLease(f.fs.ctx, to)
	if f.err != nil || !f.info().linked {
		f.endLease()
	}
	switch {
	case f.lease.Load() != l:
		return nil
	case isOutage(err):
		return eggs.Unavailable
	}
	return eggs.Busy
}

func (f *changeable) followLease(ctx context.Context, to dentry) error {
	if err := f.findRivalsFile(ctx); err != nil || f.identity() == 0 {
		return err
	}
	a, err := f.fs.lookupVersion(ctx, to, f.identity())
	if a != nil {
		f.link(homeOf(a, to))
	} else if err == nil {
		_, err = f.locate(ctx)
	}
	if err != nil || !f.info().linked {
		return err
	}
	return f.renewLease(ctx, byteRange{})
}

func (f writeOnce) followLease(ctx context.Context, to dentry) error {
	l := f.lease.Load()
	if err := cmp.Or(l.Refresh(ctx), f.endReservationIfTaken(ctx)); err != nil {
		return err
	}
	e, err := f.fs.client.Lookup(ctx, to.dir, to.name)
	if err == nil && e.Target == l.State().File {
		f.relink(to)
	} else if _, err = f.locate(ctx); err != nil || !f.info().linked {
		return err
	}
	return f.renewLease(ctx)
}

// moveLeases follows the move of a file to another directory, or to its anchor. A lease is a record of a directory, so
// all mounts that write the file take theirs along before the call returns. No file's io may be held.
func (fs *FS) moveLeases(from, to dentry, a *client.Attr) {
	table := fs.writeLeases()
	if table == nil || !isRegular(a) || from.dir == to.dir {
		return
	}
	for _, f := range fs.inodes.all() {
		if l := f.lease.Load(); l != nil {
			if s := l.State(); s.Dir == from.dir && (s.File == a.ID || s.File == nodeOf(a)) {
				_ = leaseHolder{f}.Recall(l, followRequest(to)) // otherwise it follows at its next access
			}
		}
	}
	target := registration.LeaseTarget{Kind: writelease.WriteOnce, Dir: from.dir, Name: from.name, File: a.ID}
	if changeable, _ := fs.mayChange(fs.ctx, from.dir); changeable {
		target.Kind, target.File = writelease.Changeable, nodeOf(a)
	}
	l := table.NewLease(target, nil)
	defer l.End()
	ctx, cancel := context.WithTimeout(fs.ctx, maxDelegateWait)
	defer cancel()
	err := l.Acquire(ctx, followRequest(to))
	if ctx.Err() != nil && l.State().Trusted { // the shard has the request, so it waits for a mount that writes this file
		err = l.Acquire(fs.ctx, followRequest(to))
	}
	if err != nil {
		fs.log.Debug("other mounts follow a moved file at their next publish", "name", to.name, "err", err)
	}
}

func followRequest(to dentry) writelease.Request {
	q := writelease.Whole(writelease.Follow)
	q.ToDir, q.ToName = to.dir, to.name
	return q
}
