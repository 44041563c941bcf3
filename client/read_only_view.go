package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// readOnlyView has the methods of API that are the same for a past time and a named snapshot.
type readOnlyView struct {
	c *Client // not embedded, so that each new method of API needs a decision here
}

// At returns a snapshot at another time, independently of this one.
func (v readOnlyView) At(t eggs.Time) API { return v.c.At(t) }

// Close does nothing: the client stays open.
func (readOnlyView) Close() error { return nil }

// Prepare does nothing: a snapshot is read-only.
func (readOnlyView) Prepare(eggs.InodeID) {}

// Policies returns the current policies.
func (v readOnlyView) Policies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error) {
	return v.c.Policies(ctx, dir)
}

// FreshPolicies returns the current policies, without the client's cache.
func (v readOnlyView) FreshPolicies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error) {
	return v.c.FreshPolicies(ctx, dir)
}

// Sync does nothing: a snapshot has no pending changes.
func (readOnlyView) Sync(context.Context) error { return nil }

// NewCharge returns nil: a snapshot cannot be written.
func (readOnlyView) NewCharge() *Charge { return nil }

// CachedDir returns 0: a snapshot is not leased.
func (readOnlyView) CachedDir(eggs.InodeID, string) eggs.InodeID { return 0 }

// Locate finds nothing: nothing is renamed within a snapshot.
func (readOnlyView) Locate(context.Context, eggs.InodeID, string, eggs.InodeID, func(*Attr) bool) (Location, error) {
	return Location{Removed: true}, nil
}

// Overwritten reports false: nothing is written within a snapshot.
func (readOnlyView) Overwritten(context.Context, eggs.InodeID, string, eggs.InodeID) (bool, error) {
	return false, nil
}

// Quotas returns the current quotas, which do not count snapshots.
func (v readOnlyView) Quotas(ctx context.Context, dir eggs.InodeID) ([]Quota, error) {
	return v.c.Quotas(ctx, dir)
}

// StatFS returns the current disk space.
func (v readOnlyView) StatFS(ctx context.Context) (StatFS, error) { return v.c.StatFS(ctx) }

// A snapshot is read-only.

func (readOnlyView) Mkdir(_ context.Context, dir eggs.InodeID, name string, _ CreateOptions) (Attr, error) {
	return Attr{}, fail("Mkdir", dir, name, eggs.ReadOnly)
}

func (readOnlyView) Rmdir(_ context.Context, dir eggs.InodeID, name string) error {
	return fail("Rmdir", dir, name, eggs.ReadOnly)
}

func (readOnlyView) Unlink(_ context.Context, dir eggs.InodeID, name string, _ eggs.InodeID) error {
	return fail("Unlink", dir, name, eggs.ReadOnly)
}

func (readOnlyView) Symlink(_ context.Context, dir eggs.InodeID, name, _ string, _ CreateOptions) (Attr, error) {
	return Attr{}, fail("Symlink", dir, name, eggs.ReadOnly)
}

func (readOnlyView) Rename(_ context.Context, dir eggs.InodeID, name string, _ eggs.InodeID, _ string, _ bool) error {
	return fail("Rename", dir, name, eggs.ReadOnly)
}

func (readOnlyView) Exchange(_ context.Context, dir eggs.InodeID, name, _ string) error {
	return fail("Exchange", dir, name, eggs.ReadOnly)
}

func (readOnlyView) SetAttr(_ context.Context, id eggs.InodeID, _ SetAttr) (Attr, error) {
	return Attr{}, fail("SetAttr", id, "", eggs.ReadOnly)
}

func (readOnlyView) SetXattr(_ context.Context, id eggs.InodeID, name string, _ []byte, _, _ bool) error {
	return fail("SetXattr", id, name, eggs.ReadOnly)
}

func (readOnlyView) RemoveXattr(_ context.Context, id eggs.InodeID, name string) error {
	return fail("RemoveXattr", id, name, eggs.ReadOnly)
}

func (readOnlyView) SetPolicy(_ context.Context, dir eggs.InodeID, _ *wire.Policies, _ uint32) error {
	return fail("SetPolicy", dir, "", eggs.ReadOnly)
}

func (v readOnlyView) Create(ctx context.Context, dir eggs.InodeID, name string, o CreateOptions) (Writer, error) {
	return v.CreateFile(ctx, dir, name, o)
}

func (readOnlyView) CreateFile(_ context.Context, dir eggs.InodeID, name string, _ CreateOptions) (FileWriter, error) {
	return nil, fail("Create", dir, name, eggs.ReadOnly)
}

// SharesLocks reports false: nothing in a snapshot changes.
func (readOnlyView) SharesLocks() bool { return false }

func (readOnlyView) SetLocks(context.Context, eggs.InodeID, string, LockKind, []LockRange) (*LockConflict, error) {
	return nil, errLocalLocks
}

func (readOnlyView) TestLock(context.Context, eggs.InodeID, string, LockKind, LockRange) (*LockConflict, error) {
	return nil, errLocalLocks
}

func (readOnlyView) CheckLocks(context.Context, eggs.InodeID) error { return nil }
