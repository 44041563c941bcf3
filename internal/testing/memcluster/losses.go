package memcluster

import (
	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// LoseContent deletes one block more than the parity replaces of a file's first span. The last data block stays if
// there are enough others. With known, the shard records that, as it does once the disks have confirmed it.
func (w *World) LoseContent(c *client.Client, file eggs.InodeID, known bool) {
	w.TB.Helper()
	spans, _, err := c.BlockSpans(w.TB.Context(), file, 0)
	require.NoError(w.TB, err)
	s := spans[0]
	lost := s.Blocks[:s.Parity.P+1]
	for _, b := range lost {
		d := w.Disk(eggs.DiskID(b.Disk))
		d.mu.Lock()
		delete(d.blocks, eggs.BlockID(b.Block))
		d.mu.Unlock()
	}
	if known {
		mark := &wire.MarkDamaged{File: uint64(file), Offset: uint64(s.Offset), Damaged: s.BlockIDs()[:len(lost)]}
		_, err = c.Shard(w.TB.Context(), file.Shard(), &wire.Verb{Verb: &wire.Verb_MarkDamaged{MarkDamaged: mark}})
		require.NoError(w.TB, err)
	}
}

// SetFull has all disks refuse new blocks, or accept them again.
func (w *World) SetFull(c *client.Client, full bool) {
	state := ""
	if full {
		state = "draining"
	}
	for _, d := range w.Disks() {
		w.SetDisk(w.TB.Context(), c, d.ID, state)
	}
}

// SetLowSpace publishes that the data directories of a shard are low on space.
func (w *World) SetLowSpace(shard eggs.ShardID) {
	w.mu.Lock()
	w.routes = proto.CloneOf(w.routes)
	w.routes.LowSpace = []byte{byte(shard)}
	w.mu.Unlock()
	w.Publish()
}
