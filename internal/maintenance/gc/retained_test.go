package gc_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// scanCounter counts the listings of snapshot edges.
type scanCounter struct {
	client.Operator
	scans atomic.Int64
}

func (c *scanCounter) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if q.GetListSnapshots() != nil {
		c.scans.Add(1)
	}
	return c.Operator.Query(ctx, q)
}

func exists(t *testing.T, c client.API, id eggs.InodeID) bool {
	t.Helper()
	a, err := c.Stat(bg, id)
	if eggs.KindOf(err) != eggs.NotExist {
		require.NoError(t, err)
	}
	return err == nil && !a.Transient
}

// TestVisitsOfRetainedEdges: a directory is scanned once while a snapshot retains its edges, and again soon after that
// has ended in any way. It was once scanned some thirty times in the snapshot's first hour.
func TestVisitsOfRetainedEdges(t *testing.T) {
	for _, end := range seed.Sample(t, []string{"expiry"}, []string{"removal", "expiry", "pruning"}) {
		t.Run(end, func(t *testing.T) {
			inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
				file := memcluster.Put(t, c, eggs.Root, "f", 10)
				var o client.SnapshotOptions
				if end == "expiry" {
					o.ExpireAfter = time.Hour
				}
				var err error
				if end == "pruning" { // the bubble's clock starts at a full hour
					err = c.ScheduleSnapshots(bg, eggs.Root, client.SnapshotPeriod{Name: "hourly", Keep: 1})
				} else {
					_, err = c.MakeSnapshot(bg, eggs.Root, "s", o)
				}
				require.NoError(t, err)
				time.Sleep(time.Second)
				require.NoError(t, c.Unlink(bg, eggs.Root, "f", 0))
				counter := &scanCounter{Operator: c}
				g := gc.NewCollector(gc.Config{
					Client: counter, Leads: func(s eggs.ShardID) bool { return s == eggs.Root.Shard() },
				})
				var wg sync.WaitGroup
				wg.Go(func() { g.Run(t.Context()) })
				t.Cleanup(wg.Wait)
				if time.Sleep(59 * time.Minute); counter.scans.Load() != 1 || !exists(t, c, file) {
					t.Fatalf("%d scans, or the file is gone", counter.scans.Load())
				}
				if end == "removal" {
					require.NoError(t, c.RemoveSnapshot(bg, client.NamedSnapshot{Root: eggs.Root, Name: "s"}))
				}
				if time.Sleep(15 * time.Minute); exists(t, c, file) {
					t.Error("the file is left")
				}
			})
		})
	}
}

// TestGarbageAfterRetainedEdges: what a snapshot retains for years must not keep the later versions of its name. The
// collector once stopped at a replaced directory, and saw only the first 10,000 edges of a name.
func TestGarbageAfterRetainedEdges(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	data, root := memcluster.Mkdir(t, c, eggs.Root, "data"), memcluster.Mkdir(t, c, eggs.Root, "root")
	retained := []eggs.InodeID{root, memcluster.Put(t, c, data, "short", 10), memcluster.Put(t, c, data, "long", 10)}
	var snapshots []client.NamedSnapshot
	for _, dir := range []eggs.InodeID{data, root} {
		s, err := c.MakeSnapshot(bg, dir, "s", client.SnapshotOptions{})
		require.NoError(t, err)
		snapshots = append(snapshots, s)
	}
	memcluster.Mkdir(t, c, eggs.Root, "other")
	require.NoError(t, c.Rename(bg, eggs.Root, "other", eggs.Root, "root", false))
	require.NoError(t, c.Rmdir(bg, eggs.Root, "root"))
	require.NoError(t, c.Unlink(bg, data, "long", 0))
	markers := make([]*wire.Verb, 50)
	for i := range markers {
		markers[i] = &wire.Verb{Verb: &wire.Verb_AddDeleteMarker{
			AddDeleteMarker: &wire.AddDeleteMarker{Dir: uint64(data), Name: "long"},
		}}
	}
	for range 10_000 / len(markers) {
		_, err := c.Shard(bg, data.Shard(), markers...)
		require.NoError(t, err)
	}
	garbage := map[string]eggs.InodeID{}
	for name, dir := range map[string]eggs.InodeID{"short": data, "long": data, "root": eggs.Root} {
		for i := range 3 {
			garbage[fmt.Sprint(name, i)] = memcluster.Put(t, c, dir, name, 10)
		}
		retained = append(retained, memcluster.Put(t, c, dir, name, 10))
	}
	g := newCollector(c)
	collectAll(t, g)
	for what, id := range garbage {
		if exists(t, c, id) {
			t.Errorf("%s is left", what)
		}
	}
	for _, id := range retained {
		if !exists(t, c, id) {
			t.Errorf("%v is gone", id)
		}
	}
	if r := collectAll(t, g); r.Any() {
		t.Errorf("a second collection reports %v", r)
	}
	memcluster.Check(t, w.Client())
	if e, err := c.InSnapshot(snapshots[0]).Lookup(bg, data, "long"); err != nil || e.Target != retained[2] {
		t.Errorf("the snapshot has %v, %v", e, err)
	}
}
