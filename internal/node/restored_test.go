package node

import (
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRefusedAdoptionEndsStart: a restored node must not become ready without the disks that its old cluster serves.
func TestRefusedAdoptionEndsStart(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n, err := openDataDir(t, Config{Data: t.TempDir(), BlockServices: -1})
		require.NoError(t, err)
		old := memcluster.New(t, memcluster.Config{Nodes: 1, Network: n.cfg.Network, Cluster: 1})
		n.key = old.Key
		edit(t, n, func(id *datadir.Identity) {
			id.Lineage = datadir.LineageOf(&wire.Lineage{Ancestors: []uint64{1}, Addresses: []string{old.Nodes[0].Addr}})
		})
		ok, err := n.diskAdopter()(disk.Identity{Disk: 7, Cluster: 1})
		if ok || !errors.Is(err, eggs.InUse) || len(n.failed) == 0 {
			t.Errorf("while the old cluster answers: %v, %v", ok, err)
		}
	})
}
