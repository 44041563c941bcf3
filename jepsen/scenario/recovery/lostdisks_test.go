package recovery

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/ondisk"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// largeFiles are files of more than 16 MiB, which are coded 4+2. Each is another section of the same random bytes, so a
// block of another file or offset is noticed.
type largeFiles struct {
	count  int
	random []byte
}

const (
	cutSize  = 17 << 20 // bytes of the first file; each is a little longer than the one before
	cutGrow  = 4099
	cutShift = 65537
)

func newLargeFiles(count int) *largeFiles {
	x := &largeFiles{count: count, random: make([]byte, cutSize+count*(cutGrow+cutShift))}
	_, _ = rand.NewChaCha8([32]byte{byte(count)}).Read(x.random)
	return x
}

func (x *largeFiles) content(i int) []byte {
	return x.random[i*cutShift:][:cutSize+i*cutGrow]
}

func (x *largeFiles) path(mnt string, i int) string { return filepath.Join(mnt, fmt.Sprint("f", i)) }

// each calls do for every file, several at a time.
func (x *largeFiles) each(t *testing.T, atOnce int, do func(i int) error) {
	t.Helper()
	var wg sync.WaitGroup
	turn := make(chan struct{}, atOnce)
	for i := range x.count {
		turn <- struct{}{}
		wg.Go(func() {
			defer func() { <-turn }()
			if err := do(i); err != nil {
				t.Errorf("file %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

func (x *largeFiles) write(t *testing.T, mnt string) {
	t.Helper()
	x.each(t, 3, func(i int) error { return os.WriteFile(x.path(mnt, i), x.content(i), 0o644) })
}

// read reads a file. It returns how many bytes it got, the error that ended it, and whether the bytes were right.
func (x *largeFiles) read(mnt string, i int) (n int, right bool, err error) {
	want := x.content(i)
	f, err := os.Open(x.path(mnt, i))
	if err != nil {
		return 0, true, err
	}
	defer f.Close()
	b := make([]byte, 1<<20)
	for {
		k, err := f.Read(b)
		if n+k > len(want) || !bytes.Equal(b[:k], want[n:n+k]) {
			return n, false, err
		}
		n += k
		if err != nil {
			return n, true, err
		}
	}
}

// compare fails unless every file is right when it is read through a new mount, which has nothing cached.
func (x *largeFiles) compare(t *testing.T, c *cluster.Cluster, what string) {
	t.Helper()
	begin := time.Now()
	m, err := c.Mount()
	require.NoError(t, err)
	defer m.Close()
	x.each(t, 3, func(i int) error {
		n, right, err := x.read(m.Dir, i)
		if !right || n != len(x.content(i)) || !errors.Is(err, io.EOF) {
			return fmt.Errorf("%s: %d of %d bytes, right: %v, then %w", what, n, len(x.content(i)), right, err)
		}
		return nil
	})
	t.Logf("%s: %d files read right in %s", what, x.count, time.Since(begin).Round(time.Second))
}

// TestLostDisks: files survive the loss of all disks of one node, and of one more block of each span to a flipped bit.
// When too few blocks are left a read waits until the disks are retired. Then it fails, and never returns wrong bytes.
// Files that are lost for good can be removed.
func TestLostDisks(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 3)
	mnt := scenario.Mount(t, c)
	x := newLargeFiles(6)
	x.write(t, mnt)
	scenario.FullAgain(t, c, wait.Limit) // a writer avoids a node that stalls
	spans := spansOf(t, c, x)
	undo := flipOneBlockOfEach(t, c, spans)
	x.compare(t, c, "a bit flipped in a block of each span")
	undo()
	vanish(t, c.Node(0).Data+"/blocks")
	x.compare(t, c, "all block folders of one node gone")
	c.Node(0).Kill()
	require.NoError(t, c.Start(t.Context()))
	vanish(t, c.Node(1).Data+"/blocks")
	m, err := c.Mount()
	require.NoError(t, err)
	reads := make(chan error, x.count)
	for i := range x.count {
		go func() {
			n, right, err := x.read(m.Dir, i)
			if right && errors.Is(err, syscall.EIO) {
				reads <- nil
				return
			}
			reads <- fmt.Errorf("with two thirds of its blocks gone: %d bytes, right: %v, then %w", n, right, err)
		}()
	}
	scenario.WaitOutput(t, c, "end the wait with", "status")
	// As the runbook says: new disks in their place, and the lost ones are retired.
	for _, n := range c.Nodes()[:2] {
		require.NoError(t, n.Stop())
		scenario.Sh(t, "mkdir -p %s/blocks/0{0..9}", n.Data)
		scenario.StartNode(t, n)
	}
	if len(reads) > 0 {
		t.Fatalf("a read has ended before the disks were retired: %v", <-reads)
	}
	retireLost(t, c, 20)
	for range x.count {
		require.NoError(t, <-reads)
	}
	m.Close()
	scenario.WaitOutput(t, c, "lost: too few blocks are left", "status")
	scenario.NothingIsLeft(t, c, mnt)
}

// retireLost retires the disks whose content is lost, as an operator does. It fails unless there are want of them.
func retireLost(t *testing.T, c *cluster.Cluster, want int) {
	t.Helper()
	var lost []string
	scenario.WaitEggs(t, c, fmt.Sprint(want, " disks are not served"), func(out string) bool {
		var disks []struct{ ID, State string }
		require.NoError(t, json.Unmarshal([]byte(out), &disks))
		lost = nil
		for _, d := range disks {
			if d.State == "not served" {
				lost = append(lost, d.ID)
			}
		}
		return len(lost) == want
	}, "-o", "json", "disk", "list")
	for _, id := range lost {
		scenario.Run(t, c, "disk", "retire", "--lost", "--accept-data-loss", id)
	}
}

// spansOf returns the blocks of each span of the files, and fails unless each node has a third of every span.
func spansOf(t *testing.T, c *cluster.Cluster, x *largeFiles) (spans [][]*wire.Block) {
	t.Helper()
	ctx := context.Background()
	l := scenario.Library(t, c)
	nodeOf := map[uint64]uint64{}
	for _, d := range l.Routes().Disks {
		nodeOf[d.Id] = d.Node
	}
	for i := range x.count {
		a, err := l.Walk(ctx, fmt.Sprint("/f", i))
		require.NoError(t, err)
		for _, blocks := range spansOfFile(t, l, a.ID) {
			count := map[uint64]int{}
			for _, b := range blocks {
				count[nodeOf[b.Disk]]++
			}
			for node, n := range count {
				if 3*n > len(blocks) {
					t.Fatalf("file %d: node %x has %d of the %d blocks of a span", i, node, n, len(blocks))
				}
			}
			spans = append(spans, blocks)
		}
	}
	if len(spans) < x.count {
		t.Fatalf("%d spans of %d files", len(spans), x.count)
	}
	return spans
}

func spansOfFile(t *testing.T, l *client.Client, id eggs.InodeID) (spans [][]*wire.Block) {
	t.Helper()
	ans, err := l.Query(context.Background(), &wire.ShardQuery{
		Shard: uint32(id.Shard()),
		Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{File: uint64(id), Length: 1 << 40}},
	})
	require.NoError(t, err)
	for _, s := range ans.GetGetSpans().GetSpans() {
		for _, at := range s.Locations {
			spans = append(spans, at.Blocks)
		}
	}
	return spans
}

// flipOneBlockOfEach flips a random bit in one random block of each span. undo flips the bits back.
func flipOneBlockOfEach(t *testing.T, c *cluster.Cluster, spans [][]*wire.Block) (undo func()) {
	t.Helper()
	rnd := seed.Rand(t, 0)
	var flips []func() error
	chosen := map[eggs.BlockID]bool{}
	for _, blocks := range spans {
		chosen[eggs.BlockID(blocks[rnd.IntN(len(blocks))].Id)] = false
	}
	for _, n := range c.Nodes() {
		for _, b := range scenario.BlocksBelow(t, n.Data) {
			if _, ok := chosen[b.ID]; !ok {
				continue
			}
			chosen[b.ID] = true
			bit := 8*b.Offset + rnd.Int64N(8*b.Size)
			flip := func() error { return ondisk.Dir{Path: n.Data}.FlipBit(b.Path, bit) }
			require.NoError(t, flip())
			flips = append(flips, flip)
		}
	}
	for id, found := range chosen {
		if !found {
			t.Fatalf("block %s is on no disk", id)
		}
	}
	return func() {
		for _, flip := range flips {
			if err := flip(); !os.IsNotExist(err) { // else the block was rebuilt elsewhere
				require.NoError(t, err)
			}
		}
	}
}
