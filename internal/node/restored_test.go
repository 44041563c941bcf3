package node

import (
	"errors"
	"os"
	"slices"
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
		if ok || !errors.Is(err, eggs.InUse) || len(n.failure.cause) == 0 {
			t.Errorf("while the old cluster answers: %v, %v", ok, err)
		}
	})
}

// TestDisksMountedAfterRestore: a restored node formatted a bare mount point, and then refused the real disk there.
// The backup names the path a. It lacks b, whose disk was added later.
func TestDisksMountedAfterRestore(t *testing.T) {
	dir := t.TempDir()
	a, b := dir+"/a", dir+"/b"
	require.NoError(t, os.Mkdir(a, 0o755))
	want := []string{formatDisk(t, a+".real", 1), formatDisk(t, b+".real", 1)}
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: a}, {Path: b}}}
	n, err := openDataDir(t, cfg)
	require.NoError(t, err)
	edit(t, n, func(id *datadir.Identity) {
		id.InheritLineage(&wire.Lineage{Ancestors: []uint64{1}, Disks: []uint64{7}},
			&wire.Facts{RetireAfterNs: -2, Disks: []*wire.DiskFact{{Id: 7, Path: a}}})
		id.LogExists = true
	})
	n = withDisks(t, cfg)
	if _, err := n.disks.attach(t.Context(), datadir.Disk{Path: a}); err == nil || !missingFile(a+"/identity") {
		t.Fatalf("the bare mount point was formatted: %v", err)
	}
	require.NoError(t, errors.Join(os.Remove(a), os.Rename(a+".real", a), n.disks.openLate(t.Context())))
	if got := servedIDs(n); got[0] != want[0] || got[1] == "" {
		t.Fatalf("served %q, want %s and a new disk", got, want[0])
	}
	n.blocks.Close()
	require.NoError(t, errors.Join(os.RemoveAll(b), os.Rename(b+".real", b)))
	n = withDisks(t, cfg)
	if id := n.dir.Identity(); !slices.Equal(servedIDs(n), want) || id.Disks[1].ID != want[1] || len(id.Absent) != 1 {
		t.Errorf("served %q, want %q; recorded %+v, absent %+v", servedIDs(n), want, id.Disks, id.Absent)
	}
}
