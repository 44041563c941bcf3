package fstest

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// A Memory has no registrations, like a cluster before protocol 8. Tests of shared locks use package memcluster.
var _ client.Locker = (*Memory)(nil)

// SharesLocks reports false.
func (m *Memory) SharesLocks() bool { return false }

// SetLocks fails with Kind Unsupported.
func (m *Memory) SetLocks(_ context.Context, dir eggs.InodeID, name string, _ client.LockKind, _ []client.LockRange) (
	*client.LockConflict, error,
) {
	return nil, fail("SetLocks", dir, name, eggs.Unsupported)
}

// TestLock fails with Kind Unsupported.
func (m *Memory) TestLock(_ context.Context, dir eggs.InodeID, name string, _ client.LockKind, _ client.LockRange) (
	*client.LockConflict, error,
) {
	return nil, fail("TestLock", dir, name, eggs.Unsupported)
}

// CheckLocks never fails.
func (m *Memory) CheckLocks(context.Context, eggs.InodeID) error { return nil }

// NameHold returns zero, as a client does that does not share locks.
func (m *Memory) NameHold(context.Context, eggs.InodeID, string) (client.NameHold, error) {
	return client.NameHold{}, nil
}
