package memcluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// Policy returns a policy that keeps deleted files for keep and so many versions. It cuts files into small spans: a
// file of 100 bytes is stored in its shard, one of 64 KiB has a span of 4+2 blocks.
func Policy(keep time.Duration, versions uint32) *wire.Policies {
	return &wire.Policies{
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(keep), KeepVersions: versions},
		Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{
			{MaxSize: 10_000, D: 1, P: 2}, {MaxSize: 64 << 10, D: 4, P: 2},
		}},
		Stripe: &wire.StripePolicy{CellSize: 8 << 10},
		Inline: &wire.InlinePolicy{MaxSize: 100},
	}
}

// NewWithPolicy starts a cluster with a policy on the root.
func NewWithPolicy(t testing.TB, cfg Config, p *wire.Policies) (*World, *client.Client) {
	t.Helper()
	w := New(t, cfg)
	c := w.Client()
	require.NoError(t, c.SetPolicy(context.Background(), eggs.Root, p, 0))
	return w, c
}

// Put makes a file that holds size zeros.
func Put(t testing.TB, c client.API, dir eggs.InodeID, name string, size int) eggs.InodeID {
	t.Helper()
	w, err := c.Create(context.Background(), dir, name, client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write(make([]byte, size))
	require.NoError(t, err)
	_, err = w.Close(context.Background())
	require.NoError(t, err)
	return w.ID()
}

// Apart has the next directories made in another shard than that of dir. Those that are made one after the other are
// mostly in one.
func Apart(t testing.TB, c client.API, dir eggs.InodeID) {
	t.Helper()
	for other := dir; other.Shard() == dir.Shard(); {
		other = Mkdir(t, c, client.RootOf(c), "apart")
		require.NoError(t, c.Rmdir(context.Background(), client.RootOf(c), "apart"))
	}
}

// Mkdir makes a directory.
func Mkdir(t testing.TB, c client.API, dir eggs.InodeID, name string) eggs.InodeID {
	t.Helper()
	a, err := c.Mkdir(context.Background(), dir, name, client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	return a.ID
}

// Empty removes everything below a directory.
func Empty(t testing.TB, c client.API, dir eggs.InodeID) {
	t.Helper()
	ctx := context.Background()
	for after := uint64(0); ; {
		entries, _, end, err := c.ReadDir(ctx, dir, after, 100, false)
		require.NoError(t, err)
		for _, e := range entries {
			after = e.Cursor
			if e.Target.IsDir() {
				Empty(t, c, e.Target)
				require.NoError(t, c.Rmdir(ctx, dir, e.Name))
				continue
			}
			require.NoError(t, c.Unlink(ctx, dir, e.Name, 0))
		}
		if end {
			return
		}
	}
}

// Erase erases the newest old version that a name owns, as a budget does. It returns that version, or false.
func Erase(t testing.TB, c *client.Client, dir eggs.InodeID, name string) (client.Version, bool) {
	t.Helper()
	versions, err := c.Versions(t.Context(), dir, name)
	require.NoError(t, err)
	for _, v := range slices.Backward(versions) {
		if !v.Owned || v.To == 0 {
			continue
		}
		_, err := c.CDC(t.Context(), &wire.CdcRequest{Op: &wire.CdcRequest_HardUnlink{HardUnlink: &wire.HardUnlink{
			Dir: uint64(dir), Name: name, Time: int64(v.From), Target: uint64(v.Target), LeaveMarker: true,
		}}})
		require.NoError(t, err)
		return v, true
	}
	return client.Version{}, false
}
