package node

import (
	"path/filepath"
	"testing"

	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestMemberKnowsVersion: a joining node uses the cluster's version before it is a member, and so before it can lead.
func TestMemberKnowsVersion(t *testing.T) {
	first := startNode(t, Config{BlockServices: -1, Replicas: 1})
	n, err := Start(Config{
		Data: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "off", BlockServices: -1, Join: []string{first.Addr()},
		KeyFile: filepath.Join(first.cfg.Data, "cluster.key"),
	})
	require.NoError(t, err)
	defer n.Close()
	wait.Until(t, "the node is a member", func() bool { return clusterfacts.Node(first.replicas.cdcState.Facts(), n.id) != nil })
	if v := n.writes(); v != wire.MaxVersion {
		t.Errorf("a member writes entries of version %d", v)
	}
	if clusterfacts.Node(n.router.Facts(), first.id) == nil {
		t.Error("a member does not have the facts")
	}
}
