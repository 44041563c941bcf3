package vfs

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
)

// One MPI rank creates a file, and tells the others before it has closed it. They open it without O_CREAT. After ENOENT
// MPICH fails without a hint at the cause, and Open MPI hangs. So such an open asks the mount that is creating the
// name.

const (
	// maxCreatorWait is how long a mount waits for a program to close or write a file that it has just created.
	maxCreatorWait = 2 * time.Second
	// maxOpenWait is how long the open waits in all. It then fails with ENOENT, as it would have at once.
	maxOpenWait = 5 * time.Second
)

// OthersMayCreate reports whether AwaitCreator can help after a lookup has found nothing. It sends no request.
func (fs *FS) OthersMayCreate(dir eggs.InodeID) bool {
	return fs.client.OthersMayWrite(dir) && fs.writeLeases() != nil
}

// AwaitCreator precedes a second lookup for a program that opens an absent name for writing, without O_CREAT. If
// another mount has created the name without O_TRUNC and has written nothing, it waits for that empty file.
func (fs *FS) AwaitCreator(ctx context.Context, c Caller, dir eggs.InodeID, name string) {
	target := registration.LeaseTarget{Kind: fs.leaseKindIn(dir), Dir: dir, Name: name, Creates: true, Reserved: true}
	q := writelease.Whole(writelease.Open)
	q.UID = c.UID
	fs.askHolders(ctx, target, q, maxOpenWait)
}

// askHolders has the other mounts with a lease on a file answer a request, and keeps no rights. The caller's next
// lookup tells the result.
func (fs *FS) askHolders(ctx context.Context, to registration.LeaseTarget, q writelease.Request, wait time.Duration) {
	l := fs.writeLeases().NewLease(to, nil)
	defer l.End()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	_ = l.Acquire(ctx, q)
}

// answerOpen answers AwaitCreator. It publishes an empty file that is open for reading and writing. A write-only one
// may become a copy, which must not be seen empty, so it only waits for its close. io is held, and is released
// meanwhile.
func (f *file) answerOpen() error {
	isUntouched := func() bool {
		s := f.info()
		return s.unpublished && s.HasName() && !s.Taken && f.err == nil && f.state != torn && f.body.Size() == 0 &&
			!f.writers.Any((*Handle).truncates)
	}
	for isUntouched() && !f.pages.Mappable() && f.writeback.SinceBegin() < maxCreatorWait {
		pause(&f.io)
	}
	if isUntouched() && f.pages.Mappable() {
		_ = f.commit(requester{}) // it logs a failure
	}
	return eggs.NotExist
}
