package repair_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// indexedWorld runs a scheduler for the root's shard, and counts its queries.
type indexedWorld struct {
	*client.Client
	w        *memcluster.World
	facts    atomic.Pointer[wire.Facts]
	readOnly *memcluster.Node // its disks are full, according to the scheduler's map
	queries  atomic.Int64
	scans    atomic.Int64
}

func withIndex(t *testing.T, cfg memcluster.Config, f func(*testing.T, *indexedWorld)) {
	bubble.Run(t, func(t *testing.T) {
		cfg.Network = memnet.New(1).Host("127.0.0.1")
		x := &indexedWorld{}
		x.w, x.Client = memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
		f(t, x)
	})
}

func (x *indexedWorld) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if x.queries.Add(1); q.GetListFiles() != nil {
		x.scans.Add(1)
	}
	return x.Client.Query(ctx, q)
}

func (x *indexedWorld) Routes() *wire.Routes {
	is := x.w.Routes()
	if x.readOnly == nil {
		return is
	}
	r := proto.Clone(is).(*wire.Routes)
	for _, d := range r.Disks {
		d.Writable = d.Writable && d.Node != uint64(x.readOnly.ID)
	}
	return r
}

// open is openNodes, and gives the scheduler the facts.
func (x *indexedWorld) open(t *testing.T, nodes int) {
	openNodes(x.w, x.Client, nodes)
	facts, err := clusterfacts.Fetch(bg, x.Client)
	require.NoError(t, err)
	for _, d := range facts.Disks {
		if d.Draining { // repair has nothing to do
			d.Draining, d.Retired = false, true
		}
	}
	x.facts.Store(facts)
}

func (x *indexedWorld) run(t *testing.T) {
	shapes := func(id eggs.ShardID) *wire.ColocatedSpans { return x.w.Shard(id).Shapes() }
	shards := fakeShards{leads: isRootShard, shapes: shapes}
	background(t, newLocal(x, shards, repair.SchedulerConfig{Facts: x.facts.Load}).Run)
}

// TestOpenFileIsSpread: a span that was written during an outage is spread when its file is closed, however late, and
// without a pass over all files.
func TestOpenFileIsSpread(t *testing.T) {
	withIndex(t, memcluster.Config{Nodes: 4, Disks: 4}, func(t *testing.T, x *indexedWorld) {
		x.open(t, 2)
		f, err := x.Create(bg, eggs.Root, "f", client.CreateOptions{Mode: 0o644})
		require.NoError(t, err)
		_, err = f.Write(make([]byte, 300_000))
		require.NoError(t, err)
		time.Sleep(time.Second) // its first spans are written
		x.open(t, 4)
		x.run(t)
		time.Sleep(10 * time.Minute)
		_, err = f.Close(bg)
		require.NoError(t, err)
		ids := []eggs.InodeID{f.ID()}
		if x.queries.Load() == 0 {
			t.Fatal("no span was crowded")
		}
		time.Sleep(2 * time.Minute)
		spread(t, x.w, x.Client, ids)
		if x.scans.Load() > 0 {
			t.Error("all files were listed")
		}
	})
}

// TestSpreadBesideFullNode: a span is spread over a new node also if that takes its blocks on a full one into account,
// although a new span would be spread no better.
func TestSpreadBesideFullNode(t *testing.T) {
	withIndex(t, memcluster.Config{Nodes: 3, Disks: 4}, func(t *testing.T, x *indexedWorld) {
		x.open(t, 2)
		files := putFiles(t, x.Client, 1, 60_000, 0)
		x.readOnly = x.w.Nodes[0]
		x.open(t, 3)
		x.run(t)
		time.Sleep(time.Minute)
		spread(t, x.w, x.Client, files.ids)
	})
}

// TestSpreadAfterReturnBesideFullNode: such spans were visited only for a new disk. So files stayed at risk for good
// if a node had filled up during the absence of another.
func TestSpreadAfterReturnBesideFullNode(t *testing.T) {
	withIndex(t, memcluster.Config{Nodes: 3, Disks: 4}, func(t *testing.T, x *indexedWorld) {
		x.readOnly = x.w.Nodes[0]
		x.open(t, 3)
		x.run(t)
		time.Sleep(time.Minute)
		x.open(t, 2)
		files := putFiles(t, x.Client, 1, 60_000, 0)
		time.Sleep(time.Minute)
		x.open(t, 3)
		time.Sleep(time.Minute)
		spread(t, x.w, x.Client, files.ids)
	})
}

// TestNarrowSpansWait: the widener read all narrow spans every minute, also while there were too few disks for them.
func TestNarrowSpansWait(t *testing.T) {
	withIndex(t, memcluster.Config{Nodes: 3, Disks: 2}, func(t *testing.T, x *indexedWorld) {
		x.open(t, 2)
		files := putFiles(t, x.Client, 1, 60_000, 0)
		x.facts.Store(&wire.Facts{Protocol: wire.MaxVersion})
		x.run(t)
		if time.Sleep(10 * time.Minute); x.queries.Load() > 0 {
			t.Errorf("%d queries were sent without disks to widen on", x.queries.Load())
		}
		x.open(t, 3)
		time.Sleep(time.Minute)
		if s := spansOf(t, x.Client, files.ids...)[0]; s.Parity.Blocks() != 6 {
			t.Errorf("the span has %s", s.Parity)
		}
	})
}

// TestLostFileCausesOneWalk: a provisional file that could not be rewritten had the whole tree walked again and again.
func TestLostFileCausesOneWalk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const others = 40
		w := memcluster.New(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")})
		c := w.Client()
		lost := memcluster.Put(t, earlyClient(t, w, 1), eggs.Root, "lost", 20_000)
		w.Disk(eggs.DiskID(spansOf(t, c, lost)[0].Blocks[0].Disk)).Fail(eggs.E("test", eggs.Corrupt, "it is damaged"))
		for i := range others {
			memcluster.Put(t, c, eggs.Root, fmt.Sprint("f", i), 1)
		}
		failed := make(chan int, 100)
		m := newLocal(c, repair.AllShards{}, repair.SchedulerConfig{
			Event: func(_, _ string) { failed <- w.Count(wire.MethodShardQuery) },
		})
		background(t, func(ctx context.Context) { m.UpgradeParity(ctx, m.worker, c, func() bool { return true }) })
		first := <-failed
		if n := <-failed - first; n >= eggs.Shards+others {
			t.Errorf("the second attempt took %d queries", n)
		}
	})
}
