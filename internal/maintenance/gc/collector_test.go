package gc_test

import (
	"context"
	"fmt"
	"math/rand"
	"slices"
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
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// unexpired counts a shard's transient files that are not past their deadline.
func unexpired(t testing.TB, c client.Operator, shard eggs.ShardID) (n int) {
	t.Helper()
	files, _, _, err := c.ListTransient(bg, shard, 0, 1000, false)
	require.NoError(t, err)
	for _, f := range files {
		if !f.Expired {
			n++
		}
	}
	return n
}

// TestNothingLeft is invariant 41: whatever was done to a tree, once it is
// emptied, kept by no policy and collected, no inode but the root is left and no block. Files of a removed directory
// that the coordinator has forgotten already are collected too; their removal was refused once.
func TestNothingLeft(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	rnd := rand.New(rand.NewSource(seed.Rand(t, 0).Int64()))
	dirs := []eggs.InodeID{eggs.Root}
	for i := range 12 {
		dirs = append(dirs, memcluster.Mkdir(t, c, dirs[rnd.Intn(len(dirs))], fmt.Sprint("d", i)))
	}
	for i := range 120 {
		dir, name := dirs[rnd.Intn(len(dirs))], fmt.Sprint("f", rnd.Intn(15))
		switch i % 6 {
		case 0, 1, 2:
			memcluster.Put(t, c, dir, name, []int{0, 50, 5_000, 60_000, 200_000}[rnd.Intn(5)])
		case 3:
			c.Symlink(bg, dir, fmt.Sprint("l", i), "f1", client.CreateOptions{})
		case 4:
			c.Rename(bg, dir, name, dirs[rnd.Intn(len(dirs))], fmt.Sprint("f", rnd.Intn(15)), false)
		case 5:
			c.Unlink(bg, dir, name, 0)
		}
	}
	// A writer that is aborted before the shard has answered cannot scrap its file, so the test waits for its blocks.
	begin := func(name string, o client.CreateOptions) client.Writer {
		blocks := w.Blocks()
		wr, err := c.Create(bg, eggs.Root, name, o)
		require.NoError(t, err)
		_, err = wr.Write(make([]byte, 150_000))
		require.NoError(t, err)
		wait.Until(t, "two full spans of 4+2 blocks are stored", func() bool { return w.Blocks() >= blocks+12 })
		return wr
	}
	wr := begin("given up", client.CreateOptions{Exclusive: true})
	wr.Abort()
	wait.Until(t, "the aborted file is scrapped", func() bool { return unexpired(t, c, wr.ID().Shard()) == 0 })
	crashed := begin("crashed", client.CreateOptions{})

	g := newCollector(c)
	r := collectAll(t, g)
	memcluster.Check(t, c)
	if !r.Any() {
		t.Fatal("nothing was collected")
	}
	for i := range dirs {
		entries, _, _, err := c.ReadDir(bg, dirs[i], 0, 1000, true)
		require.NoError(t, err)
		for _, e := range entries { // what has a name is still there, whole
			if e.Target.Kind() != eggs.KindFile {
				continue
			}
			rd, err := c.Open(bg, e.Target)
			require.NoError(t, err)
			if _, err := rd.ReadAt(make([]byte, rd.Size()), 0); err != nil && rd.Size() > 0 {
				t.Fatal(err)
			}
			rd.Close()
		}
	}
	// That is the file that is being written, and maybe the scratch file of its next span.
	if h := memcluster.Count(t, c); h.Transient != 1 && h.Transient != 2 {
		t.Fatalf("an unexpired file was destroyed, or others were left: %v", h)
	}
	memcluster.Empty(t, c, eggs.Root)
	w.Advance(3 * time.Hour)
	g = gc.NewCollector(gc.Config{
		Client: c,
		Clock:  func() eggs.Time { return eggs.TimeOf(time.Now().Add(3 * time.Hour)) },
	})
	r = collectAll(t, g)
	t.Log(r)
	w.NothingLeft(c)
	crashed.Abort()
}

// versions counts the old versions of a directory.
func versions(t testing.TB, c client.Operator, dir eggs.InodeID) (past, markers int) {
	t.Helper()
	ans, err := c.Query(bg, &wire.ShardQuery{
		Shard: uint32(dir.Shard()),
		Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
			Dir: uint64(dir), Limit: 1000,
		}},
	})
	require.NoError(t, err)
	for _, e := range ans.GetListSnapshots().GetEdges() {
		switch {
		case e.Current:
		case e.Target == 0:
			markers++
		default:
			past++
		}
	}
	return past, markers
}

// TestKeepFor: what was deleted stays for as long as the policy says, and no longer.
func TestKeepFor(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	for range 3 {
		memcluster.Put(t, c, eggs.Root, "f", 20_000)
	}
	require.NoError(t, c.Unlink(bg, eggs.Root, "f", 0))
	g := newCollector(c)
	collectAll(t, g)
	if past, markers := versions(t, c, eggs.Root); past != 3 || markers != 1 {
		t.Fatalf("%d versions and %d markers within the hour", past, markers)
	}
	w.Advance(61 * time.Minute)
	r, err := g.CollectDir(bg, eggs.Root)
	require.NoError(t, err)
	if r.Files != 3 || r.Versions != 4 {
		t.Fatalf("%+v", r)
	}
	w.NothingLeft(c)
}

// TestKeepVersions: so many newer versions, including the current one, must exist before one goes.
func TestKeepVersions(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 2))
	var ids []eggs.InodeID
	for range 5 {
		ids = append(ids, memcluster.Put(t, c, eggs.Root, "f", 20_000))
	}
	collectAll(t, newCollector(c))
	if past, _ := versions(t, c, eggs.Root); past != 1 {
		t.Fatalf("%d past versions are kept beside the current one, want 1", past)
	}
	for i, id := range ids {
		_, err := c.Stat(bg, id)
		if kept := err == nil; kept != (i >= 3) {
			t.Errorf("version %d: kept is %v", i, kept)
		}
	}
}

// TestRestoredVersionCountsOnce: its two edges are not two newer versions.
func TestRestoredVersionCountsOnce(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 2))
	first := memcluster.Put(t, c, eggs.Root, "f", 500)
	memcluster.Put(t, c, eggs.Root, "f", 500)
	require.NoError(t, c.Rename(bg, eggs.Root, "f", eggs.Root, "g", true))
	require.NoError(t, c.Rename(bg, eggs.Root, "g", eggs.Root, "f", true))
	collectAll(t, newCollector(c))
	if a, err := c.Stat(bg, first); err != nil || a.Transient {
		t.Errorf("the only earlier version is gone: %v", err)
	}
}

// TestDirectoryIsPostponed: a directory in which nothing is due costs a collector nothing, also one that has just
// begun, until something more is deleted there or a policy changes.
func TestDirectoryIsPostponed(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 2), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		for range 2 {
			memcluster.Put(t, c, eggs.Root, "f", 500)
		}
		rounds, looks := atomic.Int32{}, atomic.Int32{}
		o := &watcher{Operator: c, saw: func(q *wire.ShardQuery) {
			if q.GetListDirs().GetLeftBefore() != 0 {
				rounds.Add(1)
			}
			if q.GetListSnapshots() != nil {
				looks.Add(1)
			}
		}}
		background(t, o, func(s eggs.ShardID) bool { return s == eggs.Root.Shard() })
		few := func(most int32) {
			t.Helper()
			began, had := rounds.Load(), looks.Load()
			wait.Until(t, "ten rounds are over", func() bool { return rounds.Load() > began+10 })
			if n := looks.Load() - had; n > most {
				t.Errorf("looked at %d times in ten rounds", n)
			}
		}
		past := func(n int) func() bool {
			return func() bool { p, _ := versions(t, c, eggs.Root); return p == n }
		}
		wait.Until(t, "it is looked at", func() bool { return looks.Load() > 0 })
		few(1)
		memcluster.Put(t, c, eggs.Root, "f", 500)
		wait.Until(t, "the version that is one too many goes", past(1))
		few(1)
		require.NoError(t, c.SetPolicy(bg, eggs.Root, memcluster.Policy(0, 0), 0))
		wait.Until(t, "nothing is kept", past(0))
	})
}

// watcher sees what a collector asks.
type watcher struct {
	client.Operator
	saw func(*wire.ShardQuery)
}

func (w *watcher) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	w.saw(q)
	return w.Operator.Query(ctx, q)
}

// TestMoved: the record that a name once had a file goes, the file stays.
func TestMoved(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	d := memcluster.Mkdir(t, c, eggs.Root, "d")
	id := memcluster.Put(t, c, eggs.Root, "f", 20_000)
	require.NoError(t, c.Rename(bg, eggs.Root, "f", d, "g", false))
	g := newCollector(c)
	collectAll(t, g)
	if past, markers := versions(t, c, eggs.Root); past+markers != 0 {
		t.Fatal(past, markers)
	}
	if a, err := c.Stat(bg, id); err != nil || a.Transient {
		t.Fatal(a, err)
	}
	require.NoError(t, c.Unlink(bg, d, "g", id)) // its inode lives in the other directory's shard
	r, err := g.CollectDir(bg, eggs.Root)
	require.NoError(t, err)
	if r.Files != 1 {
		t.Fatalf("%+v", r)
	}
	memcluster.Check(t, c)
}

// TestDiskDown: a failing disk kept the space of all others. Only its own blocks stay, which
// is told; when it is back nothing is left.
func TestDiskDown(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	memcluster.Put(t, c, eggs.Root, "f", 200_000)
	memcluster.Put(t, c, eggs.Root, "small", 10)
	memcluster.Empty(t, c, eggs.Root)
	w.Disks()[2].Fail(eggs.E("test", eggs.BadDisk, "broken"))
	g := newCollector(c)
	r, err := g.CollectAll(bg)
	if r.Files != 2 || r.Deferred < 2 || w.Blocks() != r.Deferred || err != nil {
		t.Fatalf("%+v, %v; %d blocks are left", r, err, w.Blocks())
	}
	memcluster.Check(t, c)
	w.Disks()[2].Fail(nil)
	collectAll(t, g)
	w.NothingLeft(c)
}

// TestRun: the nodes' collectors divide the shards by leadership, and one that has lost a leadership does no harm.
func TestRun(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		d := memcluster.Mkdir(t, c, eggs.Root, "d")
		for i := range 20 {
			memcluster.Put(t, c, d, fmt.Sprint(i), 500*i)
			memcluster.Put(t, c, eggs.Root, fmt.Sprint(i), 5000*i)
		}
		memcluster.Empty(t, c, eggs.Root)
		for half := range 2 {
			background(t, w.Client(), func(s eggs.ShardID) bool { return int(s)%2 == half })
		}
		wait.Until(t, "the blocks are erased", func() bool { return w.Blocks() == 0 })
		wait.Until(t, "everything is collected", func() bool {
			h := memcluster.Count(t, c)
			return h.Directories == 1 && h.Files+h.Transient+h.SnapshotEdges == 0
		})
		w.NothingLeft(c)
	})
}

// TestCollectTransient: one file by its id, if it is past its deadline.
func TestCollectTransient(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	wr, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
	require.NoError(t, err)
	_, err = wr.Write(make([]byte, 100_000))
	require.NoError(t, err)
	g := newCollector(c)
	wait.Until(t, "a block is stored", func() bool { return w.Blocks() > 0 })
	if _, err = g.CollectTransient(bg, wr.ID()); eggs.KindOf(err) != eggs.Conflict {
		t.Fatal(err)
	}
	wr.Abort()
	wait.NoError(t, "the aborted file is collected", func() error {
		_, err := g.CollectTransient(bg, wr.ID())
		return err
	})
	w.NothingLeft(c)
}

// TestDestroyIsCheap: each request is an entry in the shard's log, and most files have one span. They take two.
func TestDestroyIsCheap(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	for name, spans := range map[string]int{"one": 1, "four": 4} {
		id := memcluster.Put(t, c, eggs.Root, name, spans<<16)
		require.NoError(t, c.Unlink(bg, eggs.Root, name, id))
		d := &counter{Operator: c}
		r, err := newCollector(d).CollectDir(bg, eggs.Root)
		require.NoError(t, err)
		if n := int(d.destroys.Load()); r.Files != 1 || r.Spans != spans || n != spans+1 {
			t.Errorf("%d spans: %d requests, %s", spans, n, r)
		}
	}
	w.NothingLeft(c)
}

// TestPages: directories are listed page by page, by nodes that know when they are due and by those of version 1, which
// know one list only.
func TestPages(t *testing.T) {
	needs.Time(t)
	for _, old := range []bool{false, true} {
		w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
		var in [eggs.Shards]int
		for i := 0; slices.Max(in[:]) < 10; i++ { // until one shard has ten pages
			d := memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint(i))
			in[d.Shard()]++
			memcluster.Put(t, c, d, "f", 10)
			require.NoError(t, c.Unlink(bg, d, "f", 0))
		}
		o := &watcher{Operator: c, saw: func(q *wire.ShardQuery) {
			if l := q.GetListDirs(); l != nil {
				if l.Limit = 1; old {
					l.LeftBefore = 0
				}
			}
		}}
		g := newCollector(o)
		collectAll(t, g)
		require.NoError(t, c.SetPolicy(bg, eggs.Root, memcluster.Policy(0, 0), 0))
		memcluster.Empty(t, c, eggs.Root)
		collectAll(t, g)
		if !old { // a node of version 1 does not list what this collector has postponed
			w.NothingLeft(c)
		}
	}
}

// TestScratchExpires: the scratch file of a repairer that crashed is collected after minutes, not hours.
func TestScratchExpires(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	_, err := c.Shard(bg, 7,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{
			Name: "repair of something", LifeNs: int64(5 * time.Minute),
		}}},
		&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
			Size: 4096, D: 1, Stripes: 1, CellSize: 4096, BlockCrcs: []uint32{1}, StripeCrcs: []uint32{1}, Crc: 1,
		}}})
	require.NoError(t, err)
	w.Advance(6 * time.Minute)
	g := gc.NewCollector(gc.Config{
		Client: c, Clock: func() eggs.Time { return eggs.TimeOf(time.Now().Add(6 * time.Minute)) },
	})
	collectAll(t, g)
	w.NothingLeft(c)
}
