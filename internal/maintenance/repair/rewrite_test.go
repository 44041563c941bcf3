package repair_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// setParity gives a directory a policy with one class of spans.
func setParity(t *testing.T, c *client.Client, dir eggs.InodeID, d, p uint32) {
	t.Helper()
	require.NoError(t, c.SetPolicy(bg, dir, &wire.Policies{
		Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 64 << 10, D: d, P: p}}},
	}, 0))
}

// wantParity fails unless all spans of the files have this parity, and are not narrow.
func wantParity(t *testing.T, c *client.Client, want string, ids ...eggs.InodeID) {
	t.Helper()
	for i, id := range ids {
		spans := spansOf(t, c, id)
		if len(spans) == 0 {
			t.Fatalf("file %d has no span of blocks", i)
		}
		for _, s := range spans {
			if s.Parity.String() != want || s.Want != (eggs.Parity{}) {
				t.Errorf("file %d at %d is %s and wants %s; want %s", i, s.Offset, s.Parity, s.Want, want)
			}
		}
	}
}

// rewrite runs a new rewriter, and returns its totals and the errors of the files that failed, by path.
func rewrite(t *testing.T, cfg repair.RewriteConfig, path string) (repair.RewriteStats, map[string]error) {
	t.Helper()
	var mu sync.Mutex
	failed := make(map[string]error)
	cfg.Failed = func(path string, _ bool, err error) {
		mu.Lock()
		defer mu.Unlock()
		failed[path] = err
	}
	r := repair.NewRewriter(newWorker(cfg.Client), cfg)
	require.NoError(t, r.Run(bg, path))
	return r.Stats(), failed
}

// TestRewriteTree: every file that the tree keeps gets the policy of its own directory, and nothing else changes.
func TestRewriteTree(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	tree := memcluster.Mkdir(t, c, eggs.Root, "tree")
	own, removed := memcluster.Mkdir(t, c, tree, "own"), memcluster.Mkdir(t, c, tree, "removed")
	current, data := putBytes(t, c, "current", 150_000)
	require.NoError(t, c.Rename(bg, eggs.Root, "current", tree, "current", false))
	inTree := []eggs.InodeID{
		current, memcluster.Put(t, c, tree, "deleted", 5000), memcluster.Put(t, c, removed, "f", 20_000),
		memcluster.Put(t, c, tree, "replaced", 20_000), memcluster.Put(t, c, tree, "replaced", 30_000),
	}
	inOwn, outside := memcluster.Put(t, c, own, "f", 20_000), memcluster.Put(t, c, tree, "moved", 20_000)
	memcluster.Put(t, c, tree, "inline", 10)
	require.NoError(t, c.Rename(bg, tree, "moved", eggs.Root, "moved", false))
	require.NoError(t, c.Unlink(bg, tree, "deleted", 0))
	require.NoError(t, c.Unlink(bg, removed, "f", 0))
	require.NoError(t, c.Rmdir(bg, tree, "removed"))
	setParity(t, c, tree, 2, 1)
	setParity(t, c, own, 3, 3)
	ids := append([]eggs.InodeID{tree, own, inOwn}, inTree...)
	before, err := c.StatMany(bg, ids)
	require.NoError(t, err)

	dry, _ := rewrite(t, repair.RewriteConfig{Client: c, DryRun: true}, "/tree")
	wantParity(t, c, "4+2", current, inOwn)
	stats, failed := rewrite(t, repair.RewriteConfig{Client: c}, "/tree")
	if stats.Examined != 7 || stats.Rewritten != 6 || stats.Spans != 8 || len(failed) > 0 ||
		!reflect.DeepEqual(dry, stats) {
		t.Errorf("the run did %+v, failed with %v; the dry run said %+v", stats, failed, dry)
	}
	wantParity(t, c, "2+1", inTree...)
	wantParity(t, c, "3+3", inOwn)
	wantParity(t, c, "4+2", outside)
	if again, _ := rewrite(t, repair.RewriteConfig{Client: c}, "/tree"); again.Spans+again.Relabeled > 0 {
		t.Errorf("the second run did %+v", again)
	}
	after, err := c.StatMany(bg, ids)
	require.NoError(t, err)
	for i := range ids {
		a, b := after[i], before[i]
		if a.Mtime != b.Mtime || a.Ctime != b.Ctime || a.Size != b.Size || a.Usage != b.Usage {
			t.Errorf("attributes changed from %+v to %+v", b, a)
		}
	}
	reads(t, c, current, data)

	setParity(t, c, tree, 1, 1)
	rewrite(t, repair.RewriteConfig{Client: c}, "/tree/replaced")
	wantParity(t, c, "1+1", inTree[3:]...)
	wantParity(t, c, "2+1", inTree[:3]...)
}

// TestRewriteUnderReader: a reader that knows only the old blocks reads on after they are erased. A rewrite whose
// answer is lost takes effect once, and leaves nothing behind.
func TestRewriteUnderReader(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	id, data := putBytes(t, c, "f", 150_000)
	for _, parity := range [][2]uint32{{1, 0}, {3, 2}} {
		r, err := w.Client().Open(bg, id)
		require.NoError(t, err)
		setParity(t, c, eggs.Root, parity[0], parity[1])
		w.Lose(wire.MethodShard, 2)
		if stats, failed := rewrite(t, repair.RewriteConfig{Client: c}, "/"); stats.Spans != 3 || len(failed) > 0 {
			t.Fatalf("%v: %+v, %v", parity, stats, failed)
		}
		collected(t, c)
		if got, want := w.Blocks(), 3*int(parity[0]+parity[1]); got != want {
			t.Errorf("%v: the disks hold %d blocks, want %d", parity, got, want)
		}
		got := make([]byte, len(data))
		if _, err := r.ReadAt(got, 0); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%v: the open reader got other bytes, or %v", parity, err)
		}
		require.NoError(t, r.Close())
	}
}

// TestRewriteRefuses: a span keeps its blocks, and its file is reported, if the new blocks can't be placed as the
// policy asks or the old ones are corrupt.
func TestRewriteRefuses(t *testing.T) {
	for _, x := range []struct {
		name   string
		d, p   uint32
		damage func(*memcluster.World)
		want   eggs.Kind
	}{
		{"too few disks", 4, 2, func(w *memcluster.World) { w.Nodes[2].Declare(false) }, eggs.NoSpace},
		{"a failure domain is down", 2, 1, func(w *memcluster.World) { w.Nodes[2].Declare(false) }, eggs.NoSpace},
		{"the disks of a domain fail the write", 2, 1, func(w *memcluster.World) {
			for _, d := range w.Disks()[4:] {
				d.Fail(eggs.E("test", eggs.IO, "broken"))
			}
		}, eggs.NoSpace},
		{"all blocks hold other bytes", 2, 1, func(w *memcluster.World) {
			for _, d := range w.Disks() {
				d.Corrupt(true)
			}
		}, eggs.Corrupt},
	} {
		t.Run(x.name, func(t *testing.T) {
			w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
			for g := range eggs.Groups {
				w.Lead(eggs.GroupID(g), 0)
			}
			w.Publish()
			id, _ := putBytes(t, c, "f", 5000)
			setParity(t, c, eggs.Root, x.d, x.p)
			x.damage(w)
			w.Publish()
			wait.Until(t, "the client has the routes", func() bool { return c.Routes().Version == w.Routes().Version })
			stats, failed := rewrite(t, repair.RewriteConfig{Client: c}, "/")
			if stats.Failed != 1 || stats.Spans != 0 || !errors.Is(failed["/f"], x.want) {
				t.Errorf("%+v, %v; want %v", stats, failed, x.want)
			}
			wantParity(t, c, "1+2", id)
		})
	}
}

// TestRewriteNarrow: a narrow span that has the layout of a new policy is no longer narrow, and keeps its blocks.
func TestRewriteNarrow(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	openNodes(w, c, 2)
	id, _ := putBytes(t, c, "f", 20_000)
	setParity(t, c, eggs.Root, 2, 2)
	if stats, _ := rewrite(t, repair.RewriteConfig{Client: c}, "/"); stats.Relabeled != 1 || stats.Spans != 0 {
		t.Errorf("%+v", stats)
	}
	wantParity(t, c, "2+2", id)
}

// TestRewriteDamaged: a damaged block is rebuilt by the rewrite, and its mark ends with it.
func TestRewriteDamaged(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	id, data := putBytes(t, c, "f", 60_000)
	spans := spansOf(t, c, id)
	w.Disk(eggs.DiskID(spans[0].Blocks[0].Disk)).Lose()
	_, err := c.Shard(bg, id.Shard(), &wire.Verb{Verb: &wire.Verb_MarkDamaged{
		MarkDamaged: &wire.MarkDamaged{File: uint64(id), Damaged: spans[0].BlockIDs()[:1]},
	}})
	require.NoError(t, err)
	setParity(t, c, eggs.Root, 2, 1)
	for _, want := range []uint64{1, 0} {
		count, _, err := cut.CountSafety(bg, c, nil, nil)
		if require.NoError(t, err); count.GetDegraded().GetFiles() != want {
			t.Errorf("%v; want %d degraded files", count, want)
		}
		rewrite(t, repair.RewriteConfig{Client: c}, "/")
	}
	reads(t, c, id, data)
}

// earlyClient returns a client whose default policy is that of a cluster with so many disks.
func earlyClient(t *testing.T, w *memcluster.World, disks uint32) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{Router: fewDisks{w, disks}, Key: w.Key, Network: w.Network})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// TestProvisionalKeepsSpread: 1+1 on two nodes survives the loss of one, and 4+2 on them does not. Only an operator
// makes that trade.
func TestProvisionalKeepsSpread(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{Nodes: 2, Disks: 3})
	c := w.Client()
	id := memcluster.Put(t, earlyClient(t, w, 2), eggs.Root, "f", 20_000)
	setParity(t, c, eggs.Root, 4, 2)
	if stats, _ := rewrite(t, repair.RewriteConfig{Client: c, Provisional: true}, "/"); stats.Relabeled != 1 {
		t.Errorf("%+v", stats)
	}
	wantParity(t, c, "1+1", id)
	rewrite(t, repair.RewriteConfig{Client: c}, "/")
	wantParity(t, c, "4+2", id)
}

// fewDisks routes as the cluster did when it had fewer disks.
type fewDisks struct {
	*memcluster.World
	disks uint32
}

func (o fewDisks) Routes() *wire.Routes {
	r := o.World.Routes()
	return &wire.Routes{
		Cluster: r.Cluster, Version: r.Version, Nodes: r.Nodes, Leaders: r.Leaders, Terms: r.Terms, Disks: r.Disks,
		MemberDisks: o.disks, MemberDomains: 1, Protocol: r.Protocol,
	}
}

// TestUpgradeParity: files that were written to a cluster of one disk stayed without parity forever. Now all of them
// leave the count of provisional files, and only those whose policy asks for more get new blocks.
func TestUpgradeParity(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	early := earlyClient(t, w, 1)
	dirs, files := map[string]eggs.InodeID{}, map[string]eggs.InodeID{}
	for _, name := range []string{"default", "removed", "scratch", "archive", "deliberate"} {
		dirs[name] = memcluster.Mkdir(t, c, eggs.Root, name)
		if name == "deliberate" {
			setParity(t, c, dirs[name], 1, 0)
		}
		files[name] = memcluster.Put(t, early, dirs[name], "f", 20_000)
	}
	wantParity(t, c, "1+0", slices.Collect(maps.Values(files))...)
	require.NoError(t, c.Unlink(bg, dirs["removed"], "f", 0))
	require.NoError(t, c.Rmdir(bg, eggs.Root, "removed"))
	setParity(t, c, dirs["scratch"], 2, 0)
	setParity(t, c, dirs["archive"], 2, 1)
	setParity(t, c, dirs["deliberate"], 4, 2)
	provisional := func() uint64 {
		count, _, err := cut.CountSafety(bg, c, nil, nil)
		require.NoError(t, err)
		return count.GetProvisional().GetFiles()
	}
	if n := provisional(); n != 4 {
		t.Fatalf("%d files are provisional, want 4", n)
	}

	done := make(chan string, 1)
	m := newLocal(c, repair.AllShards{}, repair.SchedulerConfig{
		Interval: time.Millisecond, GrowthDelay: time.Millisecond,
		Event: func(_, text string) { done <- text },
	})
	background(t, func(ctx context.Context) { m.UpgradeParity(ctx, m.worker, c, func() bool { return true }) })
	wait.Until(t, "the walk has ended", func() bool { return len(done) > 0 })
	if text, n := <-done, provisional(); n != 0 {
		t.Errorf("%d files are provisional after %q", n, text)
	}
	wantParity(t, c, "1+2", files["default"], files["removed"])
	wantParity(t, c, "2+1", files["archive"])
	wantParity(t, c, "1+0", files["scratch"], files["deliberate"])
}
