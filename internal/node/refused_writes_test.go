package node

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// A confined key reports refusals in its own volume only, and they leave the status when the directory is changeable.
func TestRefusedWritesInStatus(t *testing.T) {
	needs.Time(t)
	x := newConfinedTest(t)
	own := x.tenant.newFixture().id("dir")
	setFiles := func(changeable bool) {
		p := &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}}
		require.NoError(t, x.n.client.SetPolicy(t.Context(), eggs.InodeID(own), p, 0))
	}
	setFiles(false)
	report := &wire.LoadReport{IntervalNs: 1, Refused: []*wire.RefusedWrites{
		{Dir: own, Program: "a.out", Count: 4, Path: []byte("/forged")}, {Dir: x.foreign[0].id("dir"), Count: 1},
	}}
	reply := &wire.LoadReportReply{}
	require.NoError(t, x.tenant.conn.Call(t.Context(), wire.MethodReportLoad, report, reply))
	path, err := x.n.client.PathOf(t.Context(), eggs.InodeID(own))
	require.NoError(t, err)
	if got := x.n.NodeStatus().Refused; len(got) != 1 || got[0].Count != 4 || string(got[0].Path) != path {
		t.Fatalf("the status has %v, want 4 refusals in %s", got, path)
	}
	setFiles(true)
	if got := x.n.NodeStatus().Refused; len(got) != 0 {
		t.Errorf("the status still has %v", got)
	}
}

// TestRefusedWritesInRemovedDirectory: the status advised a policy for a path at which the directory no longer was.
func TestRefusedWritesInRemovedDirectory(t *testing.T) {
	needs.Time(t)
	x := newConfinedTest(t)
	c, ctx := x.n.client, t.Context()
	writeOnce := &wire.Policies{Files: &wire.FilesPolicy{}}
	require.NoError(t, c.SetPolicy(ctx, eggs.Root, writeOnce, 0))
	dir := memcluster.Mkdir(t, c, eggs.Root, "runs")
	require.NoError(t, x.n.noteRefusedWrites(ctx, []*wire.RefusedWrites{{Dir: uint64(dir), Count: 1}}))
	if got := x.n.NodeStatus().Refused; len(got) != 1 {
		t.Fatalf("the status has %v", got)
	}
	require.NoError(t, c.Rmdir(ctx, eggs.Root, "runs"))
	wait.Until(t, "the removed directory leaves the status", func() bool { return len(x.n.NodeStatus().Refused) == 0 })
	memcluster.Mkdir(t, c, eggs.Root, "runs")
	wait.Until(t, "its successor is not blamed", func() bool { return len(x.n.NodeStatus().Refused) == 0 })
}
