package node

import (
	"slices"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
)

// Without --memory, the daemon of each volume would take a 64th of the host's memory.
func TestDaemonsHaveFixedMemory(t *testing.T) {
	cluster, err := auth.NewKey()
	require.NoError(t, err)
	key, err := cluster.IssueIn(0, auth.Reader, "pod")
	require.NoError(t, err)
	req := &csi.NodePublishVolumeRequest{Secrets: map[string]string{plugin.KeyField: string(key.Text())}}
	start, err := new(Service).daemonFor(req, "/staging", plugin.Mount{})
	require.NoError(t, err)
	if !slices.Contains(start.Flags, "--memory=100663296") {
		t.Errorf("the daemon gets %q, want 96 MiB of --memory", start.Flags)
	}
}
