package fsck

import (
	"bytes"
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/bigtree"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// heapMeter finds the peak of the live heap, from a sample at every nth scan or write of a temporary file.
type heapMeter struct {
	statestore.Reader
	every int

	mu         sync.Mutex
	calls      int
	base, peak int64
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func (m *heapMeter) sample() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.calls++; m.calls%m.every == 0 {
		m.peak = max(m.peak, liveHeap())
	}
	return nil
}

func (m *heapMeter) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	_ = m.sample()
	m.Reader.Scan(lo, hi, reverse, f)
}

// added returns how many bytes f adds to the live heap at its peak.
func (m *heapMeter) added(f func()) int64 {
	runtime.GC() // pools take two collections to empty
	m.base, m.peak, m.calls = liveHeap(), 0, 0
	f()
	if m.peak == 0 {
		panic("no sample was taken")
	}
	return m.peak - m.base
}

// listMadeUp lists the disks of a big shard as if its blocks had been written, except that the first disk has one more.
func listMadeUp(c bigtree.Shard) func(context.Context, eggs.DiskID, eggs.BlockID, int) ([]*wire.BlockInfo, bool, error) {
	return func(_ context.Context, d eggs.DiskID, after eggs.BlockID, _ int) (page []*wire.BlockInfo, end bool, _ error) {
		i, j := int(d-1)/bigtree.Width, int(d-1)%bigtree.Width
		if after.Shard() == eggs.Root.Shard() && after>>8 > 0 {
			i = int(after>>8-1)/bigtree.Width + c.Sets
		} else if d == 1 {
			_, id := c.Block(0, 1)
			defer func() { page = slices.Insert(page, 1, &wire.BlockInfo{Id: uint64(id)}) }()
		}
		for ; i < c.Files && len(page) < 2000; i += c.Sets {
			_, id := c.Block(i, j)
			page = append(page, &wire.BlockInfo{Id: uint64(id), Size: 1 << 20})
		}
		return page, i >= c.Files, nil
	}
}

// checkBigShard does the node's and the command's part of a check of one shard.
func checkBigShard(t *testing.T, m *heapMeter, c bigtree.Shard, memory, listers int) {
	ctx, shard := t.Context(), eggs.Root.Shard()
	k := newCheck(ctx, Config{Temp: spill.Config{Path: t.TempDir(), Memory: memory, Allow: m.sample}})
	p := newShardSurvey(k.temp, func([]eggs.DiskID, uint32) bool { return false })
	defer p.close()
	q := &wire.SurveyGroup{Group: uint32(shard), Parts: partFaults | partTree | partBlocks}
	require.NoError(t, raftshard.SurveyWith(ctx, m, q, k.temp, p.take))
	facts := &wire.Facts{}
	for id := range uint64(c.Sets * bigtree.Width) {
		facts.Disks = append(facts.Disks, &wire.DiskFact{Id: id + 1})
	}
	d := k.openDisks(facts, nil)
	d.list, d.listers = listMadeUp(c), listers
	require.NoError(t, d.compare(ctx, shard, p.blocks))
	bad := p.tree.check()
	defer bad.Close()
	r := k.report
	if len(p.faults)+bad.Len() > 0 || p.tree.files != uint64(c.Files) || r.Blocks != uint64(c.Files*bigtree.Width) ||
		r.Found() != 1 || r.Faults[0].What != "leaked blocks" {
		t.Errorf("want one leaked block: %v, %d mismatches, %+v", p.faults, bad.Len(), r)
	}
}

// backUpBigShard writes a backup whose last group has the shard's pairs.
func backUpBigShard(t *testing.T, m *heapMeter, c bigtree.Shard, memory int) {
	var one sync.Mutex // no other group allocates during a sample
	total, err := backup.Parallel{
		Temp: spill.Config{Path: t.TempDir(), Memory: memory},
		Retry: func(_ context.Context, _ eggs.GroupID, read func() error) error {
			one.Lock()
			defer one.Unlock()
			return read()
		},
		Pairs: func(ctx context.Context, g eggs.GroupID, put func(k, v []byte) error) (err error) {
			if g == eggs.Groups-1 {
				for c := statestore.NewCursor(ctx, m, nil, nil); c.Key != nil && err == nil; c.Next() {
					err = put(c.Key, c.Value)
				}
			}
			return err
		},
	}.Write(t.Context(), io.Discard, backup.Header{})
	if err != nil || total.Pairs < int64(c.Files)*17 {
		t.Errorf("%+v, %v", total, err)
	}
}

// flatState is a state without caches, in memory that the collector need not scan.
type flatState struct {
	bytes []byte
	pairs [][3]int // where key and value begin, and where the value ends
}

func (s *flatState) add(k, v []byte) error {
	at := len(s.bytes)
	s.bytes = append(append(s.bytes, k...), v...)
	s.pairs = append(s.pairs, [3]int{at, at + len(k), len(s.bytes)})
	return nil
}

func (s *flatState) Get(key []byte) (value []byte, ok bool) {
	s.Scan(key, nil, false, func(k, v []byte) bool {
		if ok = bytes.Equal(k, key); ok {
			value = bytes.Clone(v)
		}
		return false
	})
	return value, ok
}

func (s *flatState) Scan(lo, hi []byte, _ bool, f func(k, v []byte) bool) {
	i, _ := slices.BinarySearchFunc(s.pairs, lo, func(p [3]int, k []byte) int {
		return bytes.Compare(s.bytes[p[0]:p[1]], k)
	})
	for _, p := range s.pairs[i:] {
		if k := s.bytes[p[0]:p[1]]; hi != nil && bytes.Compare(k, hi) >= 0 || !f(k, s.bytes[p[1]:p[2]]) {
			return
		}
	}
}

// TestMemoryIsFlat: ten times as many files take no more memory to check or to back up. A map of the blocks would take
// 3 MB more. What remains are the digests, which grow up to 512 KiB, and buffers that one sample finds fuller.
func TestMemoryIsFlat(t *testing.T) {
	needs.Time(t)
	const files, memory, tolerance = 1000, 32 << 10, 512 << 10
	var checks, backups []int64
	for _, n := range []int{files, 10 * files} {
		c, state := bigtree.Shard{Files: n, Sets: 1}, &flatState{}
		require.NoError(t, c.Fill(state.add))
		m := &heapMeter{Reader: state, every: n / 200}
		checks = append(checks, m.added(func() { checkBigShard(t, m, c, memory, 1) }))
		backups = append(backups, m.added(func() { backUpBigShard(t, m, c, memory) }))
	}
	t.Logf("bytes of a check: %d; of a backup: %d", checks, backups)
	if checks[1] > checks[0]+tolerance || backups[1] > backups[0]+tolerance {
		t.Error("the memory grows with the shard")
	}
}
