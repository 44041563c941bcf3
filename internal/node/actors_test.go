package node

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// checkActors is a part of TestRoles: the cluster key sees all actors, another key its own, and the status none.
func checkActors(t *testing.T, n *Node) {
	_, ann := keyFor(t, n, auth.Client, "ann")
	_, bob := keyFor(t, n, auth.Client, "bob")
	clients := map[string]*client.Client{
		"ann": open(t, n, ann), "bob": open(t, n, bob), "operator": open(t, n, n.dir.Identity().KeyFile),
	}
	dir := memcluster.Mkdir(t, clients["operator"], eggs.Root, "actors")
	for name, c := range clients {
		ctx := actor.With(t.Context(), actor.Actor{Job: "job-" + name})
		memcluster.Mkdir(t, c, dir, "d")
		require.NoError(t, c.Rmdir(ctx, dir, "d"))
		require.NoError(t, c.SetPolicy(ctx, dir, nil, client.TagSnapshot))
	}
	for viewer, c := range clients {
		versions, err := c.Versions(t.Context(), dir, "d")
		require.NoError(t, err)
		events, err := c.CallNode(t.Context(), n.id, wire.MethodNodeStatus,
			&wire.GetNodeStatus{GroupsOnly: true, AdminEvents: true}, func() wire.Message { return &wire.NodeStatus{} })
		require.NoError(t, err)
		if !strings.Contains(fmt.Sprint(events), "set policy snapshot=inherit on /actors") {
			t.Errorf("%s gets the events %v", viewer, events)
		}
		tags := map[uint64]bool{}
		listed, err := c.VersionTree().Dir(dir).Versions(t.Context(), "d")
		require.NoError(t, err)
		for _, v := range listed {
			tags[v.ActorTag] = true
		}
		if viewer != "operator" && len(tags) != len(clients) {
			t.Errorf("%s can't tell the other actors apart: %v", viewer, tags)
		}
		for name := range clients {
			for _, shown := range []string{fmt.Sprint(versions), fmt.Sprint(events)} {
				if sees := strings.Contains(shown, "job-"+name); sees != (viewer == name || viewer == "operator") {
					t.Errorf("%s sees %s: %v, in %s", viewer, name, sees, shown)
				}
			}
		}
	}
	page, err := n.ClusterStatus(t.Context())
	require.NoError(t, err)
	if shown := fmt.Sprint(page.Nodes, n.NodeStatus()); strings.Contains(shown, "job-") || strings.Contains(shown, "/actors") {
		t.Error("the status has administrative events")
	}
}
