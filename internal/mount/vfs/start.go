package vfs

import (
	"context"

	"eggsfs/client"
)

// startFile creates an unpublished file for a caller. b has its name, and says what it replaces. by.h may be nil for a
// replacement. After Kind Stale the kernel looks the name up again.
func (fs *FS) startFile(ctx context.Context, by origin, b binding, o client.CreateOptions) (*file, error) {
	mayChange, err := fs.mayChange(ctx, b.at.dir)
	if err != nil {
		return nil, err
	}
	leased := fs.writeLeases() != nil
	f, err := fs.newDraft(ctx, by.Caller, b, o, leased)
	if err != nil {
		return nil, err
	}
	secondTry := false
	if mayChange && !b.replaces { // a replacement was started by the rule for write-once files
		f.changeable.Store(&changeable{file: f})
		secondTry, _ = fs.inodes.isSecondOpen(pendingKey{pid: by.PID}, 0) // after checkName or errNameTaken
	}
	f.io.Lock()
	defer f.io.Unlock()
	if !leased {
		fs.inodes.add(f)
		return f, nil
	}
	if err := f.addLeased(ctx, by, secondTry); err != nil {
		f.discard()
		if err == errNameTaken {
			err = fs.inodes.retryOpen(pendingKey{pid: by.PID}, &pendingOpen{})
		}
		return nil, err
	}
	return f, nil
}

// newDraft returns a new file with its writer. If it is to be leased, the writer has no claim yet.
func (fs *FS) newDraft(ctx context.Context, c Caller, b binding, o client.CreateOptions, leased bool) (*file, error) {
	// Few new files stay empty, and shells report a failed open(2) but no failed close(2). So one byte is charged now.
	o.Charge = fs.client.NewCharge()
	o.Charge.SetAnchor(b.at.anchor())
	via := fs.viaOf(b.at)
	if err := o.Charge.Resize(ctx, via.dir, via.name, 1); err != nil {
		return nil, err
	}
	o.Charge.Shrink(0)
	exclusive := o.Exclusive
	if leased {
		o.Exclusive, o.Unregistered = false, true
	}
	w, err := fs.create(ctx, b.at, o)
	if err != nil {
		o.Charge.Release()
		return nil, err
	}
	b.state, b.linked = dirty, true
	f := fs.newFile(w.ID(), b)
	f.setOpener(c.PID)
	f.creator = userOf(c)
	f.user = o.UID
	f.author = c.user()
	if b.replaces {
		f.author = fs.actorOf(c)
	}
	f.charge = o.Charge
	f.writer, f.writerFor, f.exclusive = w, b.at, exclusive
	f.attrs = initialAttrs(w)
	if b.pending {
		f.handles = 0
	}
	return f, nil
}

// addLeased gives a new file its lease, and adds it to the inode table. It is there first, so that it learns of the
// versions that this mount publishes meanwhile, but nobody finds it before it has the lease. io is held.
func (f *file) addLeased(ctx context.Context, by origin, mayJoin bool) error {
	t, pending := f.fs.inodes, f.pending
	f.pending = true
	t.add(f)
	if err := f.leaseNewFile(ctx, by, mayJoin); err != nil {
		return err
	}
	t.mu.Lock()
	f.pending = pending
	t.mu.Unlock()
	if l := f.lease.Load(); l != nil {
		defer l.Resume()
	}
	if c := f.changeable.Load(); c != nil && by.h.announces() {
		return c.beginNaming()
	}
	return nil
}

// discard ends a file whose open(2) has failed. io is held.
func (f *file) discard() {
	f.dropWriter() // which keeps its id from other files: the shard may still have a lease on it
	t := f.fs.inodes
	t.mu.Lock()
	t.unlink(f)
	f.handles = 0
	t.mu.Unlock()
	f.endIfUnused()
}
