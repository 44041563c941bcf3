package node

import (
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// unstarted returns a node on which single steps of a start can be run.
func unstarted(t *testing.T, cfg Config) *Node {
	t.Helper()
	if cfg.Network == nil {
		cfg.Network = memnet.New(1).Host("127.0.0.1")
	}
	require.NoError(t, cfg.Validate())
	n := newNode(cfg)
	n.ctx = t.Context()
	return n
}

// openDataDir runs the first step of a start, and releases the directory.
func openDataDir(t *testing.T, cfg Config) (*Node, error) {
	t.Helper()
	n := unstarted(t, cfg)
	err := n.openDataDir()
	if n.dir != nil {
		n.dir.Close()
	}
	return n, err
}

// formatDisk makes path a disk of a cluster, and returns its id.
func formatDisk(t *testing.T, path string, cluster eggs.ClusterID) string {
	t.Helper()
	f, err := disk.Open(disk.Options{Path: path, Cluster: cluster})
	require.NoError(t, err)
	defer f.Close()
	return f.Identity().Disk.String()
}

// edit changes the identity of a node.
func edit(t *testing.T, n *Node, change func(*datadir.Identity)) {
	t.Helper()
	require.NoError(t, n.dir.Update(func(id *datadir.Identity) bool {
		change(id)
		return true
	}))
}

// usedDataDir leaves a data directory as a start with cfg does, but without log and state.
func usedDataDir(t *testing.T, cfg Config) *Node {
	t.Helper()
	n, err := openDataDir(t, cfg)
	require.NoError(t, err)
	edit(t, n, func(id *datadir.Identity) {
		for i := range id.Disks {
			id.Disks[i].ID = formatDisk(t, id.Disks[i].Path, id.ClusterID())
		}
		id.LogExists = true
	})
	return n
}

// TestMovedProblem: a node that has another address than it enrolled with says so while it lacks a majority.
func TestMovedProblem(t *testing.T) {
	data := t.TempDir()
	usedDataDir(t, Config{Data: data, BlockServices: -1, Listen: "10.0.0.1:1", Advertise: "a:1"})
	n, err := openDataDir(t, Config{Data: data, Listen: "10.0.0.2:1"})
	require.NoError(t, err)
	if p := n.movedProblem(); !strings.Contains(p.GetWhat(), "from a:1 to 10.0.0.2:1") {
		t.Errorf("advice without a majority: %v", p)
	}
}

// TestAnyPortIsFreeForUDP: with port 0 a start failed when the port that it got for TCP was in use for UDP.
func TestAnyPortIsFreeForUDP(t *testing.T) {
	const first, second = "127.0.0.1:40001", "127.0.0.1:40002" // as memnet assigns them
	n, err := openDataDir(t, Config{Data: t.TempDir(), Listen: "127.0.0.1:0", BlockServices: -1})
	require.NoError(t, err)
	taken, err := n.cfg.Network.ListenPacket(first)
	require.NoError(t, err)
	defer taken.Close()
	require.NoError(t, n.listen())
	defer n.listener.Close()
	if n.Addr() != second || n.udp.LocalAddr().String() != second {
		t.Errorf("TCP at %s and UDP at %s, want both at %s", n.Addr(), n.udp.LocalAddr(), second)
	}
}
