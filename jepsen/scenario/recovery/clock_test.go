package recovery

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestClockAnHourAhead: the leader's clock sets the time of its group, which never goes back. A clock that is an hour
// ahead would expire deleted and unfinished files. Within seconds such a node must lead no group, and report why, while
// clients continue. Once its clock is correct, the node leads again.
func TestClockAnHourAhead(t *testing.T) {
	needs.Mount(t)
	t.Parallel()
	dir := t.TempDir()
	shift := filepath.Join(dir, "clock")
	c, err := cluster.New(cluster.Config{
		Bin: scenario.Binaries(), Dir: filepath.Join(dir, "c"), Nodes: 3,
		NodeArgs: func(node int) []string { // each node has a clock of its own
			return []string{"--unsafe-test-knobs", "--test-clock-file", fmt.Sprintf("%s-%d", shift, node)}
		},
	})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Start(t.Context()))
	ctx := context.Background()
	l, err := client.Open(ctx, client.Config{Addrs: []string{c.Node(1).Addr, c.Node(2).Addr}, KeyFile: c.Key()})
	require.NoError(t, err)
	defer l.Close()
	id := nodeAt(t, l, c.Node(0).Addr)
	leads := func() int { return led(l, id) }
	files := 0
	until := func(what string, ok func() bool) {
		t.Helper()
		wait.Until(t, what, func() bool {
			files++
			require.NoError(t, scenario.Put(ctx, l, eggs.Root, fmt.Sprint(files))) // writes continue
			return ok()
		})
	}
	until("it leads", func() bool { return leads() > 60 })
	require.NoError(t, os.WriteFile(shift+"-0", []byte(fmt.Sprint(int64(time.Hour))), 0o644))
	until("it leads nothing", func() bool { return leads() == 0 })
	scenario.WaitOutput(t, c, "ahead of the others", "status")
	require.NoError(t, os.WriteFile(shift+"-0", []byte("0"), 0o644))
	until("it leads again", func() bool { return leads() > 60 })
	scenario.NothingIsLeft(t, c, scenario.Mount(t, c))
}

// led returns how many shards a node leads, by the client's cluster map.
func led(l *client.Client, id eggs.NodeID) (n int) {
	for _, leader := range l.Routes().Leaders[:eggs.Shards] {
		if eggs.NodeID(leader) == id {
			n++
		}
	}
	return n
}

// nodeAt returns the id of the node with an address.
func nodeAt(t *testing.T, l *client.Client, addr string) eggs.NodeID {
	t.Helper()
	for _, n := range l.Routes().Nodes {
		if n.Address == addr {
			return eggs.NodeID(n.Id)
		}
	}
	t.Fatalf("no node at %s", addr)
	return 0
}
