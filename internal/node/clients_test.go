package node

import (
	"errors"
	"os"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	connected "eggsfs/internal/client/peers"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// checkClientList is a part of TestRoles: the cluster key lists the clients with their keys, and no other key does.
func checkClientList(t *testing.T, n *Node) {
	_, file := keyFor(t, n, auth.Client, "listed")
	mount, err := client.Open(t.Context(), client.Config{Addrs: []string{n.Addr()}, KeyFile: file, MountPoint: "/mnt"})
	require.NoError(t, err)
	defer mount.Close()
	if _, _, err := connected.List(t.Context(), mount); !errors.Is(err, eggs.Permission) {
		t.Errorf("a client key lists the clients: %v", err)
	}
	_, err = mount.Stat(t.Context(), eggs.Root)
	require.NoError(t, err)
	operator := open(t, n, n.dir.Identity().KeyFile)
	listed := func() (all []connected.ConnectedClient) {
		wait.NoError(t, "the node lists its clients", func() error { // it is left out if it takes seconds
			found, unanswered, err := connected.List(t.Context(), operator)
			require.NoError(t, err)
			all = found
			return unanswered[n.id]
		})
		return slices.DeleteFunc(all, func(c connected.ConnectedClient) bool { return c.KeyName != "listed" })
	}
	all := listed()
	if len(all) != 1 {
		t.Fatalf("got %+v, want one client", all)
	}
	if c := all[0]; c.Address != "127.0.0.1" || c.Host != hostName() || c.PID != os.Getpid() || c.Role != "client" ||
		c.MountPoint != "/mnt" || c.Version != eggs.BuildVersion || c.Since == 0 || c.LastRequest == 0 ||
		c.Protocol != wire.MaxVersion {
		t.Errorf("got %+v", c)
	}
	if host := n.NodeStatus().Host; host != hostName() {
		t.Errorf("the node reports the host name %q", host)
	}
	checkLoad(t, n, operator, mount)
	mount.Close()
	wait.Until(t, "the closed client is not listed", func() bool { return len(listed()) == 0 })
}

// checkLoad: the report of a busy client reaches the cluster key, and no other.
func checkLoad(t *testing.T, n *Node, operator, busy *client.Client) {
	if _, err := connected.ListLoad(t.Context(), busy); !errors.Is(err, eggs.Permission) {
		t.Errorf("a client key lists the load: %v", err)
	}
	wait.Until(t, "the node has a report, and has counted the requests", func() bool {
		_, err := busy.Stat(t.Context(), eggs.Root)
		require.NoError(t, err)
		listed, err := connected.ListLoad(t.Context(), operator)
		require.NoError(t, err)
		var requests, ops uint64
		for _, conn := range listed.ByNode[n.id].GetConnections() {
			if conn.Watches && conn.Requests > 0 {
				t.Fatalf("background requests are counted: %v", conn)
			}
			requests += conn.Requests
			for _, row := range conn.Load.GetRows() {
				ops += row.Ops
			}
		}
		return ops > 0 && requests >= ops
	})
}
