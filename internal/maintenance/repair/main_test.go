package repair_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

// newLargeWorld starts four nodes of four disks, so that repair has disks to choose from.
func newLargeWorld(t *testing.T) (*memcluster.World, *client.Client) {
	t.Helper()
	return memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 4, Disks: 4}, memcluster.Policy(0, 0))
}

// putBytes makes a file of random bytes and returns them.
func putBytes(t testing.TB, c client.API, name string, n int) (eggs.InodeID, []byte) {
	t.Helper()
	data := make([]byte, n)
	rand.New(rand.NewSource(int64(n))).Read(data)
	w, err := c.Create(bg, eggs.Root, name, client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write(data)
	require.NoError(t, err)
	_, err = w.Close(bg)
	require.NoError(t, err)
	return w.ID(), data
}

func reads(t testing.TB, c client.API, id eggs.InodeID, want []byte) {
	t.Helper()
	r, err := c.Open(bg, id)
	require.NoError(t, err)
	defer r.Close()
	got := make([]byte, len(want))
	if _, err := r.ReadAt(got, 0); err != nil && err != io.EOF {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("file %s reads as something else", id)
	}
}

// fileSet is some files and their content.
type fileSet struct {
	ids  []eggs.InodeID
	data [][]byte
}

// putFiles makes n files of random bytes. Each is step bytes longer than the one before.
func putFiles(t testing.TB, c client.API, n, size, step int) (f fileSet) {
	t.Helper()
	for i := range n {
		id, data := putBytes(t, c, fmt.Sprint("f", i), size+step*i)
		f.ids, f.data = append(f.ids, id), append(f.data, data)
	}
	return f
}

// verify checks the content of the files.
func (f fileSet) verify(t testing.TB, c client.API) {
	t.Helper()
	for i, id := range f.ids {
		reads(t, c, id, f.data[i])
	}
}

// spansOf returns all block spans of the files.
func spansOf(t testing.TB, c client.Operator, ids ...eggs.InodeID) (all []*client.BlockSpan) {
	t.Helper()
	for _, id := range ids {
		for s, err := range repair.Spans(bg, c, id) {
			require.NoError(t, err)
			all = append(all, s)
		}
	}
	return all
}

// newWorker returns a worker without a rate limit.
func newWorker(c client.Operator) *repair.Worker {
	return repair.NewWorker(c, repair.WorkerConfig{Rate: -1})
}

// process is the scheduler and the worker of one process.
type process struct {
	*repair.Scheduler
	worker *repair.Worker
}

// newLocal returns a scheduler whose own worker does the work, without a rate limit.
func newLocal(c client.Operator, shards repair.Shards, cfg repair.SchedulerConfig) process {
	w := newWorker(c)
	return process{repair.NewScheduler(c, shards, w, cfg), w}
}

// newCommand returns what the command line has.
func newCommand(c client.Operator) process {
	return newLocal(c, repair.AllShards{}, repair.SchedulerConfig{})
}

type processStats struct {
	repair.SchedulerStats
	repair.WorkerStats
}

func (p process) stats() processStats { return processStats{p.Stats(), p.worker.Stats()} }

// once calls Once, and returns the statistics after it.
func (p process) once(disks []eggs.DiskID) (processStats, error) {
	err := p.Once(bg, disks)
	return p.stats(), err
}

// spreadAll calls SpreadAll, and returns the statistics after it.
func (p process) spreadAll() (processStats, error) {
	err := p.SpreadAll(bg)
	return p.stats(), err
}

// fakeShards is repair.AllShards, except for the functions that are set.
type fakeShards struct {
	leads  func(eggs.ShardID) bool
	bad    func(eggs.ShardID) []*wire.BadBlock
	risks  func(eggs.ShardID) safety.Risks
	shapes func(eggs.ShardID) *wire.ColocatedSpans
}

func (f fakeShards) Leads(id eggs.ShardID) bool { return f.leads == nil || f.leads(id) }

func (f fakeShards) TakeBad(id eggs.ShardID) []*wire.BadBlock {
	if f.bad == nil {
		return nil
	}
	return f.bad(id)
}

func (f fakeShards) Risks(id eggs.ShardID) safety.Risks {
	if f.risks == nil {
		return 0
	}
	return f.risks(id)
}

func (f fakeShards) Shapes(id eggs.ShardID) (*wire.ColocatedSpans, bool) {
	if f.shapes == nil {
		return nil, false
	}
	return f.shapes(id), true
}

func isRootShard(id eggs.ShardID) bool { return id == eggs.Root.Shard() }

// on counts the blocks of linked files on a disk.
func on(t testing.TB, c client.Operator, ids []eggs.InodeID, d eggs.DiskID) (n int) {
	t.Helper()
	for _, s := range spansOf(t, c, ids...) {
		for _, b := range s.Blocks {
			if b.Disk == uint64(d) {
				n++
			}
		}
	}
	return n
}

// spread checks invariant 19 for spans that could use all nodes: no node has more blocks of a span than an even share.
func spread(t testing.TB, w *memcluster.World, c client.Operator, ids []eggs.InodeID) {
	t.Helper()
	for _, s := range spansOf(t, c, ids...) {
		nodes := map[*memcluster.Node]int{}
		disks := map[uint64]bool{}
		for _, b := range s.Blocks {
			nodes[w.Disk(eggs.DiskID(b.Disk)).Node]++
			if disks[b.Disk] {
				t.Errorf("file %s: two blocks on disk %x", s.File, b.Disk)
			}
			disks[b.Disk] = true
		}
		for _, n := range nodes {
			if n > (len(s.Blocks)+len(w.Nodes)-1)/len(w.Nodes) {
				t.Errorf("file %s at %d: %d of %d blocks on one node", s.File, s.Offset, n, len(s.Blocks))
			}
		}
	}
}

// collected has the collector erase the old blocks.
func collected(t testing.TB, c client.Operator) {
	t.Helper()
	_, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(bg)
	require.NoError(t, err)
	memcluster.Check(t, c)
}

// noLeaks deletes all files, collects them, and checks that no inode or block is left.
func noLeaks(t testing.TB, w *memcluster.World, c *client.Client) {
	t.Helper()
	memcluster.Empty(t, c, eggs.Root)
	collected(t, c)
	w.NothingLeft(c)
}

// background runs f until the test ends.
func background(t *testing.T, f func(context.Context)) {
	var wg sync.WaitGroup
	wg.Go(func() { f(t.Context()) })
	t.Cleanup(wg.Wait)
}
