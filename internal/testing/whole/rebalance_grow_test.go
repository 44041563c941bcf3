//go:build grow

package whole

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestScaleNewNodeFills: blocks move to the disks of a node that joins until the fill is even, unless the operator has
// turned that off. Every file can be read afterwards, and then nothing moves.
func TestScaleNewNodeFills(t *testing.T) {
	const files, blockSize, diskBlocks = 80, 8 << 10, 80
	runScenario(t, func(s *scenario) {
		ctx := s.t.Context()
		s.diskSpace = func(d *wire.DiskStatus) {
			d.Capacity, d.Free = diskBlocks*blockSize, (diskBlocks-min(d.Blocks, diskBlocks))*blockSize
		}
		s.Servers = s.Servers[:2]
		s.Servers[0].disks, s.Servers[1].disks = 2, 2
		require.NoError(s.t, s.Servers[0].Start())
		s.exists = true
		s.connect()
		setting := func(r wire.PutCluster_Rebalance) {
			_, err := s.client.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{
				PutCluster: &wire.PutCluster{Rebalance: r},
			}})
			require.NoError(s.t, err)
		}
		s.awaitStatus(client.Healthy)
		setting(wire.PutCluster_OFF)
		require.NoError(s.t, s.client.SetPolicy(ctx, eggs.Root, &wire.Policies{
			Span:   &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 1 << 20, D: 1}}},
			Inline: &wire.InlinePolicy{MaxSize: 100},
		}, 0))
		content := func(i int) []byte { return bytes.Repeat([]byte{byte(i + 1)}, blockSize) }
		var ids []eggs.InodeID
		for i := range files {
			f, err := s.client.Create(ctx, eggs.Root, fmt.Sprint("f", i), client.CreateOptions{Mode: 0o644})
			require.NoError(s.t, err)
			_, err = f.Write(content(i))
			require.NoError(s.t, err)
			_, err = f.Close(ctx)
			require.NoError(s.t, err)
			ids = append(ids, f.ID())
		}
		require.NoError(s.t, s.Ready())
		look := func() (blocks []uint64, notes string) {
			st, err := s.client.ClusterStatus(ctx)
			require.NoError(s.t, err)
			for _, n := range st.Nodes {
				for _, d := range n.Disks {
					blocks = append(blocks, d.Blocks)
				}
			}
			slices.Sort(blocks)
			return blocks, strings.Join(st.Notes, "\n")
		}
		await := func(what string, done func(blocks []uint64, notes string) bool) {
			for began := time.Now(); ; time.Sleep(10 * time.Second) {
				blocks, notes := look()
				if len(blocks) == 4 && done(blocks, notes) {
					return
				}
				if time.Since(began) > time.Hour {
					s.t.Fatalf("%s: the disks have %v blocks; %s", what, blocks, notes)
				}
			}
		}
		await("rebalancing is off", func(_ []uint64, notes string) bool { return strings.Contains(notes, "is off") })
		time.Sleep(20 * time.Second)
		if blocks, _ := look(); blocks[1] > 0 {
			s.t.Fatalf("rebalancing is off, and the disks have %v blocks", blocks)
		}
		setting(wire.PutCluster_ON)
		await("the fill is even", func(b []uint64, notes string) bool {
			return b[3]-b[0] <= diskBlocks/20 && b[0]+b[1]+b[2]+b[3] == files && !strings.Contains(notes, "% full")
		})
		before := s.blockIDs(ids)
		time.Sleep(time.Minute)
		if !slices.Equal(before, s.blockIDs(ids)) {
			s.t.Error("blocks still move")
		}
		for i, id := range ids {
			r, err := s.client.Open(ctx, id)
			require.NoError(s.t, err)
			got := make([]byte, blockSize)
			if _, err := r.ReadAt(got, 0); err != nil && !errors.Is(err, io.EOF) || !bytes.Equal(got, content(i)) {
				s.t.Errorf("file %d reads as something else: %v", i, err)
			}
			r.Close()
		}
	})
}

// blockIDs returns the blocks of files that have one span.
func (s *scenario) blockIDs(files []eggs.InodeID) (all []uint64) {
	for _, id := range files {
		spans, _, err := s.client.BlockSpans(s.t.Context(), id, 0)
		require.NoError(s.t, err)
		all = append(all, spans[0].BlockIDs()...)
	}
	return all
}
