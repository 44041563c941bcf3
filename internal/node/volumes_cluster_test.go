package node_test

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/internal/testing/whole"
)

// makeVolume makes the volume /ann, with directories in some shards that different nodes lead.
func makeVolume(t *testing.T, c *whole.Cluster) {
	operator, _, err := c.Client(t.Context(), wait.Limit)
	require.NoError(t, err)
	defer operator.Close()
	root, err := operator.MakeVolume(t.Context(), eggs.Root, "ann", client.CreateOptions{}, nil)
	require.NoError(t, err)
	for i := range 9 {
		_, err := operator.Mkdir(t.Context(), root.ID, fmt.Sprint(i), client.CreateOptions{})
		require.NoError(t, err)
	}
}

// checkVolumeReported: after nodes have restarted and leaders have moved, exactly one node reports the volume of
// makeVolume, with the stored bytes of all shards.
func checkVolumeReported(t *testing.T, c *whole.Cluster) {
	operator, _, err := c.Client(t.Context(), wait.Limit)
	require.NoError(t, err)
	defer operator.Close()
	wait.NoError(t, "one node reports the volume", func() error {
		st, err := operator.ClusterStatus(t.Context())
		if err != nil {
			return err
		}
		var reports []string
		for _, n := range st.Nodes {
			for _, v := range n.Volumes.GetVolumes() {
				reports = append(reports, fmt.Sprintf("%s has %d files and stores %d", v.Path, v.Files, v.Stored))
			}
		}
		if len(st.Silent) > 0 || len(reports) != 1 || reports[0] != "/ann has 9 files and stores 10240" {
			return fmt.Errorf("%q; %d nodes are silent", reports, len(st.Silent))
		}
		return nil
	})
}
