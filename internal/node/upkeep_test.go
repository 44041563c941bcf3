package node

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestLeaderDoesUpkeep: only a shard's leader can repair, scrub, collect and report usage. A leader without the role
// upkeep did none of it, and nothing said so.
func TestLeaderDoesUpkeep(t *testing.T) {
	n := startNode(t, Config{Roles: RoleMeta})
	if n.migrator == nil {
		t.Fatal("the leader does not repair")
	}
	wait.Until(t, "the scrubber runs", func() bool { return n.scrubber.Load() != nil })
	dir, err := n.client.Mkdir(t.Context(), eggs.Root, "d", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	if _, err := n.client.Mkdir(t.Context(), dir.ID, "e", client.CreateOptions{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}
	wait.NoError(t, "usage reaches the root", func() error {
		a, err := n.client.Stat(t.Context(), eggs.Root)
		if err == nil && a.Usage.Directories < 2 {
			err = fmt.Errorf("usage %+v", a.Usage)
		}
		return err
	})
}
