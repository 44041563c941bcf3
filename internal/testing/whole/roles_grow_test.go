//go:build grow

package whole

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/internal/node"
	"eggsfs/internal/raft/mesh"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// scaleStorageNodes are the numbers of storage nodes, beside the metadata nodes.
var scaleStorageNodes = []int{3, 9, 27}

// TestScaleStorageNode: an idle storage node has as many connections and messages among 27 as among 3.
func TestScaleStorageNode(t *testing.T) {
	runScenario(t, func(s *scenario) {
		var sizes []int
		for _, n := range scaleStorageNodes {
			sizes = append(sizes, metadataNodes+n)
		}
		s.checkIdleTraffic(30*time.Second, sizes...)
	})
}

// TestScaleMetadataNodes: with more metadata nodes than are all connected, replicas are placed, a failover is as fast,
// and the cluster starts again after all nodes were killed.
func TestScaleMetadataNodes(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for _, x := range s.Servers {
			x.disks = 1
		}
		require.NoError(s.t, s.Begin())
		s.grow(mesh.FullMesh+4, node.RoleMeta|node.RoleBlock, 1)
		s.connect()
		s.quiesce()
		s.awaitStatus(client.Healthy)
		s.t.Logf("%d metadata nodes, each on average: %+v", len(s.Servers), s.idleTraffic(s.Servers, 5*time.Second))
		require.NoError(s.t, s.Kill(s.Servers))
		require.NoError(s.t, inParallel(s.Servers, (*Server).Start))
		require.NoError(s.t, s.Ready())
		s.awaitStatus(client.Healthy)
		time.Sleep(10 * time.Second) // of the fake clock; leaderships go back to their preferred nodes
		s.hangCoordinator((&safetyRun{scenario: s, rng: seed.Rand(s.t, 45), files: map[string]*safeFile{}}).write)
	})
}
