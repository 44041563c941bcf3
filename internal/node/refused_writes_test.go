package node

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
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
