package bigtree

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// The coordinator's tables, as in cdc/formats.go.
const tableState, tableParent, tableVolumeOf = 1, 3, 10

// mixedSpans: half of the files are tiny, and the others have the default layouts of three nodes.
var mixedSpans = []span{{size: 16}, {64 << 10, eggs.Parity{D: 1, P: 2}}, {size: 16}, {2 << 20, eggs.Parity{D: 4, P: 2}}}

// Load adds trees to a stopped cluster of three nodes with two simulated disks each. data are their directories; the
// first node is the only voter. It postpones the scrubs, which would miss the blocks.
func Load(t testing.TB, data []string, trees ...Tree) {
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
	p, coordinator := &plan{spans: mixedSpans}, cdc.NewMachine()
	require.NoError(t, rewrite(eggs.CDCGroup, coordinator, func(state statestore.Reader, add adder) error {
		return cmp.Or(p.placeOn(coordinator.Facts().Disks), p.fillCoordinator(trees, state, add))
	}))
	var shards errgroup.Group
	shards.SetLimit(runtime.GOMAXPROCS(0))
	for i := range eggs.Shards {
		shards.Go(func() error {
			s := eggs.ShardID(i)
			return rewrite(s.Group(), raftshard.NewMachine(s, nil), func(state statestore.Reader, add adder) error {
				return p.fillShard(s, state, add)
			})
		})
	}
	require.NoError(t, errors.Join(shards.Wait(), seed.Close(), old.Close(), id.Save(data[0]), os.RemoveAll(aside)))
	for _, dir := range data {
		postponeScrubs(t, dir)
	}
}

type adder = func(k, v []byte) error

// placeOn makes lists of disks that go round the nodes.
func (p *plan) placeOn(disks []*wire.DiskFact) error {
	if len(disks) != 6 {
		return fmt.Errorf("bigtree: the cluster has %d disks, and not 6", len(disks))
	}
	d := slices.SortedFunc(slices.Values(disks), func(a, b *wire.DiskFact) int { return cmp.Compare(a.Node, b.Node) })
	round := slices.Repeat([]*wire.DiskFact{d[0], d[2], d[4], d[1], d[3], d[5]}, 2)
	for i := range 5 { // odd, so that each layout meets each list
		p.disks = append(p.disks, round[i:][:len(d)])
	}
	return nil
}

// fillCoordinator plans the trees.
func (p *plan) fillCoordinator(trees []Tree, old statestore.Reader, add adder) error {
	m, state := newMerger(old, add), &wire.CdcState{}
	v, _ := old.Get(m.key(tableState))
	m.err = state.UnmarshalVT(v)
	p.build(trees, state)
	m.putRecord(m.key(tableState), state)
	for _, d := range p.dirs[len(trees):] {
		m.putNumber(m.key(tableParent, d.id), d.parent)
	}
	for _, d := range p.dirs[len(trees):] {
		if d.volume != 0 {
			m.putNumber(m.key(tableVolumeOf, d.id), d.volume)
		}
	}
	return m.close()
}

// postponeScrubs writes the state of package scrub, as after a pass.
func postponeScrubs(t testing.TB, data string) {
	now := time.Now()
	line := fmt.Appendf(nil, `{"version":1,"passes":1,"previous":[{"time":%d}],"next":%d,"due":{},"bad":{}}`,
		now.UnixNano(), now.AddDate(0, 0, 10).UnixNano())
	text := fmt.Appendf(nil, "%s\n%08x\n", line, crc32.Checksum(line, castagnoli))
	for _, disk := range []string{"00", "01"} {
		require.NoError(t, os.WriteFile(filepath.Join(data, "blocks", disk, "scrub"), text, 0o644))
	}
}
