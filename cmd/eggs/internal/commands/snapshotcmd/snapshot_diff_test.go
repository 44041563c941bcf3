package snapshotcmd

import (
	"context"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestInterruptedDiff: the temporary snapshot is removed although the command's context has ended.
func TestInterruptedDiff(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	s, err := c.MakeSnapshot(t.Context(), eggs.Root, "s", client.SnapshotOptions{})
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	_, remove, err := presentTree(ctx, c, s, "/")
	interrupt()
	require.NoError(t, err)
	if all, err := c.NamedSnapshots(t.Context()); err != nil || len(all) != 2 || all[1].Expires == 0 {
		t.Errorf("%+v has no temporary snapshot that expires: %v", all, err)
	}
	remove()
	if all, err := c.NamedSnapshots(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("the snapshots are %+v, want 1; %v", all, err)
	}
}
