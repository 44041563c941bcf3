// Package loader puts the trees of package bigtree into the data directory of a node.
package loader

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/bigtree"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
)

type adder = func(k, v []byte) error

// Load adds trees to a stopped cluster of three nodes with two simulated disks each. data are their directories; the
// first node is the only voter. It postpones the scrubs, which would miss the blocks.
func Load(t testing.TB, data []string, trees ...bigtree.Tree) {
	t.Helper()
	id, err := datadir.Load(data[0])
	require.NoError(t, err)
	_, err = datadir.SetAside(data[0], "small")
	require.NoError(t, err)
	aside, logger := filepath.Join(data[0], "small"), slog.New(slog.DiscardHandler)
	old, err := raftgroup.OpenOffline(aside, logger, func(err error) { panic(err) })
	require.NoError(t, err)
	seed, err := raftgroup.NewSeed(data[0], id.NodeID(), logger)
	require.NoError(t, err)
	rewrite := func(g eggs.GroupID, m statestore.Machine, fill func(statestore.Reader, adder) error) error {
		group, err := old.Replay(g, m)
		if err != nil {
			return err
		}
		before := group.View()
		defer before.Close()
		after, err := seed.AddTables(g, func(add adder) error { return fill(before, add) })
		if err == nil {
			after.Close()
		}
		return err
	}
	p, coordinator := &bigtree.Plan{}, cdc.NewMachine()
	require.NoError(t, rewrite(eggs.CDCGroup, coordinator, func(state statestore.Reader, add adder) error {
		return p.FillCoordinator(trees, coordinator.Facts().Disks, state, add)
	}))
	var shards errgroup.Group
	shards.SetLimit(runtime.GOMAXPROCS(0))
	for i := range eggs.Shards {
		shards.Go(func() error {
			s := eggs.ShardID(i)
			return rewrite(s.Group(), raftshard.NewMachine(s, nil), func(state statestore.Reader, add adder) error {
				return p.FillShard(s, state, add)
			})
		})
	}
	require.NoError(t, errors.Join(shards.Wait(), seed.Close(), old.Close(), id.Save(data[0]), os.RemoveAll(aside)))
	for _, dir := range data {
		postponeScrubs(t, dir)
	}
}

// postponeScrubs writes the state of package scrub, as after a pass.
func postponeScrubs(t testing.TB, data string) {
	now := time.Now()
	line := fmt.Appendf(nil, `{"version":1,"passes":1,"previous":[{"time":%d}],"next":%d,"due":{},"bad":{},`+
		`"no_check":true}`,
		now.UnixNano(), now.AddDate(0, 0, 10).UnixNano())
	text := fmt.Appendf(nil, "%s\n%08x\n", line, crc32.Checksum(line, crc32.MakeTable(crc32.Castagnoli)))
	for _, disk := range []string{"00", "01"} {
		require.NoError(t, os.WriteFile(filepath.Join(data, "blocks", disk, "scrub"), text, 0o644))
	}
}
