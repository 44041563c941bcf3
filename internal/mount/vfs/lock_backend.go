package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// LockBackend is what locks use of a client beyond Backend. A *client.Client is one, and documents the methods.
type LockBackend interface {
	SetFileLocks(ctx context.Context, dir eggs.InodeID, name string, kind client.LockKind, l client.FileLocks) (
		*client.LockConflict, error)
	TestFileLocks(ctx context.Context, dir eggs.InodeID, name string, kind client.LockKind, l client.FileLocks) (
		*client.LockConflict, error)
	LeaseTenure(ctx context.Context, dir eggs.InodeID) uint64
	Versions(ctx context.Context, dir eggs.InodeID, name string) ([]client.Version, error)
}

var _ LockBackend = (*client.Client)(nil)

// LockBackendOf returns a backend as a LockBackend. One that lacks the methods has no leases, and knows only names.
func LockBackendOf(b Backend) LockBackend {
	if full, ok := unwrap(b).(LockBackend); ok {
		return full
	}
	return namesOnly{b}
}

type namesOnly struct{ client.Locker }

func (b namesOnly) SetFileLocks(
	ctx context.Context, dir eggs.InodeID, name string, kind client.LockKind, l client.FileLocks,
) (*client.LockConflict, error) {
	return b.SetLocks(ctx, dir, name, kind, l.Ranges)
}

func (b namesOnly) TestFileLocks(
	ctx context.Context, dir eggs.InodeID, name string, kind client.LockKind, l client.FileLocks,
) (*client.LockConflict, error) {
	for _, r := range l.Ranges {
		if c, err := b.TestLock(ctx, dir, name, kind, r); c != nil || err != nil {
			return c, err
		}
	}
	return nil, nil
}

func (namesOnly) LeaseTenure(context.Context, eggs.InodeID) uint64 { return 0 }

func (namesOnly) Versions(context.Context, eggs.InodeID, string) ([]client.Version, error) {
	return nil, nil
}
