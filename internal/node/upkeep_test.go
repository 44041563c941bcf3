package node

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestLeaderDoesUpkeep: only a shard's leader can repair, collect and report usage. A leader without the role
// upkeep did none of it, and nothing said so.
func TestLeaderDoesUpkeep(t *testing.T) {
	needs.Time(t)
	n := startNode(t, Config{Roles: RoleMeta, GCInterval: 100 * time.Millisecond})
	dir, err := n.client.Mkdir(t.Context(), eggs.Root, "d", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	_, err = n.client.Mkdir(t.Context(), dir.ID, "e", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	wait.NoError(t, "usage reaches the root", func() error {
		a, err := n.client.Stat(t.Context(), eggs.Root)
		if err == nil && a.Usage.Directories < 2 {
			err = fmt.Errorf("usage %+v", a.Usage)
		}
		return err
	})

	w, err := n.client.Create(t.Context(), eggs.Root, "f", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Close(t.Context())
	require.NoError(t, errors.Join(err, n.client.Sync(t.Context())))
	n.repair.scheduler.Report(&wire.BadBlock{File: uint64(w.ID()), Disk: 1, Block: 1})
	wait.Until(t, "a reported block is verified", func() bool { return n.repair.scheduler.Unverified() == 0 })

	require.NoError(t, n.client.SetPolicy(t.Context(), eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	require.NoError(t, n.client.Unlink(t.Context(), eggs.Root, "f", w.ID()))
	wait.Until(t, "the collector destroys a deleted file", func() bool {
		_, _, err := n.client.BlockSpans(t.Context(), w.ID(), 0)
		return errors.Is(err, eggs.NotExist)
	})
}
