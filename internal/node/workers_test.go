package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestStorageNodesRepair: a node without disks leads all shards. Storage nodes rebuild a retired disk and drain
// another for it, and no block passes through it.
func TestStorageNodesRepair(t *testing.T) {
	needs.Time(t)
	const nodes, disks = 3, 3
	leader := startNode(t, Config{Roles: RoleMeta})
	var storage []*Node
	for range nodes {
		n, err := Start(Config{
			Data: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "off", Reserve: 1 << 20, Roles: RoleBlock,
			BlockServices: disks, Join: []string{leader.Addr()}, KeyFile: filepath.Join(leader.cfg.Data, "cluster.key"),
		})
		require.NoError(t, err)
		t.Cleanup(n.Close)
		storage = append(storage, n)
	}
	for _, n := range append(storage[:nodes:nodes], leader) {
		wait.Until(t, "each node knows all disks", func() bool {
			r := n.client.Routes()
			return r.GetProtocol() == wire.MaxVersion && r.MemberDisks == nodes*disks && len(r.Disks) == nodes*disks &&
				!slices.ContainsFunc(r.Disks, func(d *wire.RouteDisk) bool { return !d.Writable })
		})
	}
	c, data := storage[0].client, bytes.Repeat([]byte("eggs"), 100_000)
	w, err := c.Create(t.Context(), eggs.Root, "f", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write(data)
	require.NoError(t, err)
	_, err = w.Close(t.Context())
	require.NoError(t, err)
	blocks := func() []*wire.Certificate {
		spans, _, err := c.BlockSpans(t.Context(), w.ID(), 0)
		require.NoError(t, err)
		return spans[0].Blocks
	}
	old := blocks()
	for _, put := range []*wire.PutDisk{
		{Disk: &wire.DiskFact{Id: old[0].Disk, Retired: true}, Mask: 4},
		{Disk: &wire.DiskFact{Id: old[1].Disk, Draining: true}, Mask: 2},
	} {
		_, err := c.CDC(t.Context(), &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: put}})
		require.NoError(t, err)
	}
	wait.NoError(t, "storage nodes replace both blocks", func() error {
		var sum repair.WorkerStats
		for _, n := range storage {
			sum.Blocks += n.repair.worker.Stats().Blocks
		}
		if now := blocks(); now[0].Disk == old[0].Disk || now[1].Disk == old[1].Disk || sum.Blocks < 2 {
			return fmt.Errorf("they have replaced %d", sum.Blocks)
		}
		return nil
	})
	if st, moved := leader.repair.worker.Stats(), leader.client.Counters(); st.Blocks != 0 ||
		moved.BytesPut+moved.BytesGot != 0 {
		t.Errorf("the leader did %+v, with %+v", st, moved)
	}
	r, err := c.Open(t.Context(), w.ID())
	require.NoError(t, err)
	defer r.Close()
	got := make([]byte, len(data))
	if _, err := r.ReadAt(got, 0); err != nil && !errors.Is(err, io.EOF) || !bytes.Equal(got, data) {
		t.Errorf("the file reads as something else: %v", err)
	}
}
