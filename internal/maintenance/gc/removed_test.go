package gc_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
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
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

func snapshot(keep time.Duration, versions uint32) *wire.Policies {
	return &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(keep), KeepVersions: versions}}
}

// collect runs a new collector until nothing more can go.
func collect(t testing.TB, c client.Operator) gc.Report {
	t.Helper()
	later := func() eggs.Time { return eggs.TimeOf(time.Now().Add(1000 * time.Hour)) } // as far as a test goes
	return collectAll(t, gc.NewCollector(gc.Config{Client: c, Clock: later}))
}

// remove is rm -r.
func remove(t testing.TB, c client.API, dir eggs.InodeID, name string) {
	t.Helper()
	e, err := c.Lookup(bg, dir, name)
	require.NoError(t, err)
	memcluster.Empty(t, c, e.Target)
	require.NoError(t, c.Rmdir(bg, dir, name))
}

// deep makes a/b/c with a file in each, and returns the three directories.
func deep(t testing.TB, c client.API) (dirs []eggs.InodeID) {
	t.Helper()
	at := eggs.Root
	for _, name := range []string{"a", "b", "c"} {
		at = memcluster.Mkdir(t, c, at, name)
		memcluster.Put(t, c, at, "f", 20_000)
		dirs = append(dirs, at)
	}
	return dirs
}

// TestKeptStaysRestorable: a directory that keeps longer than the one above it can be restored for as long, by its
// path.
func TestKeptStaysRestorable(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	require.NoError(t, c.SetPolicy(bg, deep(t, c)[0], snapshot(100*time.Hour, 0), 0))
	remove(t, c, eggs.Root, "a")
	w.Advance(50 * time.Hour)
	collect(t, c)
	versions, err := c.Versions(bg, eggs.Root, "a")
	require.NoError(t, err)
	if len(versions) != 1 || versions[0].Until != versions[0].To+eggs.Time(100*time.Hour) {
		t.Fatalf("after 50 of 100 hours there is %+v", versions)
	}
	require.NoError(t, c.Restore(bg, "/a", client.Restore{Recursive: true}))
	_, err = c.Walk(bg, "/a/b/c/f")
	require.NoError(t, err)
	remove(t, c, eggs.Root, "a")
	w.Advance(101 * time.Hour)
	collect(t, c)
	w.NothingLeft(c)
}

// TestNothingIsKeptForever: in a removed directory no newer versions come. What is kept for its number there goes when
// the policy of the nearest existing directory no longer keeps the tree's name.
func TestNothingIsKeptForever(t *testing.T) {
	needs.Time(t)
	keepNothing := func(t *testing.T, c *client.Client) {
		require.NoError(t, c.SetPolicy(bg, eggs.Root, snapshot(0, 0), 0))
	}
	for _, x := range []struct {
		say  string
		own  uint32 // versions that each of the removed directories keeps by a policy of its own
		ends func(t *testing.T, c *client.Client)
	}{
		{"the policy that they inherit is changed", 0, keepNothing},
		{"they have their own, and the one above is changed", 3, keepNothing},
		{"another directory has had the name since", 0, func(t *testing.T, c *client.Client) {
			memcluster.Mkdir(t, c, eggs.Root, "a")
			collect(t, c)
			if h := memcluster.Count(t, c); h.Directories != 2 || h.Files != 0 {
				t.Errorf("beside the new one there is %v", h)
			}
			require.NoError(t, c.Rmdir(bg, eggs.Root, "a"))
			require.NoError(t, c.SetPolicy(bg, eggs.Root, snapshot(0, 0), 0))
		}},
	} {
		t.Run(x.say, func(t *testing.T) {
			w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 1))
			for _, dir := range deep(t, c) {
				if x.own > 0 {
					require.NoError(t, c.SetPolicy(bg, dir, snapshot(0, x.own), 0))
				}
			}
			remove(t, c, eggs.Root, "a")
			collect(t, c)
			if h := memcluster.Count(t, c); h.Directories != 4 || h.Files != 3 {
				t.Fatalf("the policy keeps a version of each name, and there is %v", h)
			}
			x.ends(t, c)
			collect(t, c)
			w.NothingLeft(c)
		})
	}
}

// TestCollectRemovedTree: eggs gc DIR does the same for one directory.
func TestCollectRemovedTree(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 1))
	for _, dir := range deep(t, c) {
		require.NoError(t, c.SetPolicy(bg, dir, snapshot(0, 2), 0))
	}
	remove(t, c, eggs.Root, "a")
	require.NoError(t, c.SetPolicy(bg, eggs.Root, snapshot(0, 0), 0))
	r, err := newCollector(c).CollectDir(bg, eggs.Root)
	require.NoError(t, err)
	if r.Directories != 3 || r.Files != 3 {
		t.Errorf("%+v", r)
	}
	w.NothingLeft(c)
}

// TestCollectShorterThanAbove: a removed directory goes by its own policy, though the one above keeps its name for
// longer. "eggs policy set DIR snapshot=0" before "eggs rm -r DIR" has its files gone with the next "eggs gc" of what
// was above it.
func TestCollectShorterThanAbove(t *testing.T) {
	for _, name := range []string{"a", "b", "c"} { // the one with a policy of its own; those below inherit it
		t.Run(name, func(t *testing.T) {
			_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 1))
			dirs := deep(t, c)
			i := int(name[0] - 'a')
			require.NoError(t, c.SetPolicy(bg, dirs[i], snapshot(0, 0), 0))
			remove(t, c, eggs.Root, "a")
			r, err := newCollector(c).CollectDir(bg, eggs.Root)
			require.NoError(t, err)
			if want := len(dirs) - i; r.Files != want || r.Directories != want {
				t.Errorf("%s; want %d directories with a file each", r, want)
			}
			if versions, err := c.Versions(bg, eggs.Root, "a"); err != nil || len(versions) != 1 {
				t.Errorf("the name itself goes by the policy above: %+v %v", versions, err)
			}
			memcluster.Check(t, c)
		})
	}
}

// TestOnlyTheLastName: a directory that moved before it was removed goes by the policy of where it was removed.
func TestOnlyTheLastName(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	keeps := memcluster.Mkdir(t, c, eggs.Root, "keeps")
	require.NoError(t, c.SetPolicy(bg, keeps, snapshot(0, 1), 0))
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	memcluster.Put(t, c, dir, "f", 20_000)
	require.NoError(t, c.Rename(bg, eggs.Root, "d", keeps, "d", false))
	require.NoError(t, c.Unlink(bg, dir, "f", 0))
	require.NoError(t, c.Rmdir(bg, keeps, "d"))
	collect(t, c)
	if past, markers := versions(t, c, eggs.Root); past+markers != 0 {
		t.Errorf("the old name is kept: %d, %d", past, markers)
	}
	if a, err := c.Stat(bg, dir); err != nil || a.Released {
		t.Errorf("%+v %v", a, err)
	}
	require.NoError(t, c.Restore(bg, "/keeps/d/f", client.Restore{}))
}

// TestExchangedNames: two names that were exchanged are of one time, and still two names.
func TestExchangedNames(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	dir := memcluster.Mkdir(t, c, eggs.Root, "x")
	memcluster.Mkdir(t, c, eggs.Root, "y")
	require.NoError(t, c.SetPolicy(bg, dir, snapshot(time.Hour, 0), 0))
	memcluster.Put(t, c, dir, "f", 20_000)
	require.NoError(t, c.Exchange(bg, eggs.Root, "x", "y"))
	remove(t, c, eggs.Root, "x")
	remove(t, c, eggs.Root, "y")
	collect(t, c)
	require.NoError(t, c.Restore(bg, "/y/f", client.Restore{}))
}

// TestNameIsUsedAgain: what had the name of a removed directory later goes when its own time comes.
func TestNameIsUsedAgain(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	dir := memcluster.Mkdir(t, c, eggs.Root, "x")
	require.NoError(t, c.SetPolicy(bg, dir, snapshot(100*time.Hour, 0), 0))
	memcluster.Put(t, c, dir, "f", 20_000)
	was := eggs.TimeOf(time.Now())
	w.Advance(time.Millisecond)
	remove(t, c, eggs.Root, "x")
	for range 2 {
		memcluster.Put(t, c, eggs.Root, "x", 20_000)
	}
	require.NoError(t, c.Unlink(bg, eggs.Root, "x", 0))
	w.Advance(2 * time.Hour)
	collect(t, c)
	memcluster.Check(t, c)
	if past, markers := versions(t, c, eggs.Root); past != 1 || markers != 1 {
		t.Errorf("there are %d versions and %d markers of it", past, markers)
	}
	if h := memcluster.Count(t, c); h.Files != 1 {
		t.Errorf("there are %d files", h.Files)
	}
	if _, err := c.At(was).Walk(bg, "/x/f"); err != nil {
		t.Error(err)
	}
}

// interceptor is a collector's client. Just before an old version is removed, something happens.
type interceptor struct {
	client.Operator
	before func()
}

func (l *interceptor) Shard(ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	if len(verbs) > 0 && verbs[0].GetRemoveSnapshotEdge() != nil {
		l.before()
	}
	return l.Operator.Shard(ctx, shard, verbs...)
}

func (l *interceptor) CDC(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error) {
	if r.GetHardUnlink() != nil {
		l.before()
	}
	return l.Operator.CDC(ctx, r)
}

// TestReleasedComesBack: a released directory that is restored keeps what its policy says, although the collector had
// already decided, and whatever shard the file lives in. Guard: history in raftshard wants the directory to be removed
// still, since the time that the collector saw.
func TestReleasedComesBack(t *testing.T) {
	for _, from := range []string{"d", "elsewhere"} {
		t.Run(from, func(t *testing.T) {
			_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
			dir := memcluster.Mkdir(t, c, eggs.Root, "d")
			other := memcluster.Mkdir(t, c, eggs.Root, "elsewhere")
			for i := 0; other.Shard() == dir.Shard(); i++ {
				other = memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint("elsewhere", i))
			}
			require.NoError(t, c.SetPolicy(bg, dir, snapshot(0, 1), 0))
			if from == "d" {
				memcluster.Put(t, c, dir, "f", 20_000)
			} else {
				memcluster.Put(t, c, other, "f", 20_000)
				require.NoError(t, c.Rename(bg, other, "f", dir, "f", false))
			}
			remove(t, c, eggs.Root, "d")
			back := false
			g := gc.NewCollector(gc.Config{Client: &interceptor{c, func() {
				if a, err := c.Stat(bg, dir); !back && err == nil && a.Released {
					back = true
					require.NoError(t, c.ResurrectDir(bg, dir, eggs.Root, "d"))
				}
			}}})
			collectAll(t, g)
			if !back {
				t.Fatal("it was never released")
			}
			require.NoError(t, c.Restore(bg, "/d/f", client.Restore{}))
			memcluster.Check(t, c)
		})
	}
}

// counter counts what a collector asks for, and its requests to remove directories and to destroy files.
type counter struct {
	client.Operator
	lists, stats, removals, destroys atomic.Int32
	removing                         func(shard eggs.ShardID, dirs int) // just before that many are removed
}

func (n *counter) Shard(ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	if len(verbs) > 0 && verbs[0].GetRemoveDirectory() != nil {
		n.removals.Add(1)
		n.removing(shard, len(verbs))
	}
	if slices.ContainsFunc(verbs, func(v *wire.Verb) bool {
		return v.GetCondemnSpan() != nil || v.GetRemoveSpan() != nil || v.GetRemoveFile() != nil
	}) {
		n.destroys.Add(1)
	}
	return n.Operator.Shard(ctx, shard, verbs...)
}

func (n *counter) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if q.GetListSnapshots() != nil {
		n.lists.Add(1)
	}
	return n.Operator.Query(ctx, q)
}

func (n *counter) StatMany(ctx context.Context, ids []eggs.InodeID) ([]client.Attr, error) {
	if len(ids) > 0 {
		n.stats.Add(1)
	}
	return n.Operator.StatMany(ctx, ids)
}

// TestRemovedTreeIsCheap: a removed tree goes in one round. Its directories are looked at twice at most, but for the
// few in which something had to wait, and are asked about many at a time.
func TestRemovedTreeIsCheap(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	const wide, high = 4, 4
	n := 0
	var grow func(dir eggs.InodeID, left int)
	grow = func(dir eggs.InodeID, left int) {
		for i := range wide {
			sub := memcluster.Mkdir(t, c, dir, fmt.Sprint(i))
			if n++; left > 1 {
				grow(sub, left-1)
			}
		}
	}
	grow(eggs.Root, high)
	memcluster.Empty(t, c, eggs.Root)
	o := &counter{Operator: c, removing: func(eggs.ShardID, int) {}}
	r := collectAll(t, newCollector(o))
	w.NothingLeft(c)
	t.Logf("%d directories: %d lists, %d questions", n, o.lists.Load(), o.stats.Load())
	if r.Directories != n || int(o.lists.Load()) > 2*n || int(o.stats.Load()) > 2*high {
		t.Errorf("%s: %d lists and %d questions for %d directories", strings.TrimSpace(r.String()),
			o.lists.Load(), o.stats.Load(), n)
	}
}

// TestEmptyDirectoriesGoTogether: removed directories that keep nothing are not looked at, and those of one shard go
// with one request; one of them that is restored meanwhile stays, and only that one. Guards: removedDir in raftshard,
// and sendRemovals, which sends them by themselves when the shard refuses.
func TestEmptyDirectoriesGoTogether(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	const n = 600
	in := map[eggs.ShardID]eggs.InodeID{}
	for i := range n {
		dir := memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint(i))
		in[dir.Shard()] = dir
	}
	memcluster.Empty(t, c, eggs.Root)
	o := &counter{Operator: c}
	var back sync.Once
	o.removing = func(shard eggs.ShardID, dirs int) {
		if dirs > 1 {
			back.Do(func() { require.NoError(t, c.ResurrectDir(bg, in[shard], eggs.Root, "back")) })
		}
	}
	r := collectAll(t, newCollector(o))
	t.Logf("%s: %d lists, %d removals", r, o.lists.Load(), o.removals.Load())
	if r.Directories != n-1 || int(o.lists.Load()) > 10 || int(o.removals.Load()) > eggs.Shards+64 {
		t.Errorf("%s: %d lists and %d removals", r, o.lists.Load(), o.removals.Load())
	}
	require.NoError(t, c.Rmdir(bg, eggs.Root, "back"))
	collect(t, c)
	w.NothingLeft(c)
}

// TestPostponedTooLong: a directory that was left until tomorrow, and in which a former name may go as soon as the
// removed directory that had it is gone, is looked at again before: the collector of that one may be another node's,
// which does not tell. Guard: history.schedule takes back what was said before.
func TestPostponedTooLong(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		a := memcluster.Mkdir(t, c, eggs.Root, "a")
		memcluster.Apart(t, c, a)
		b := memcluster.Mkdir(t, c, a, "b")
		memcluster.Put(t, c, b, "f", 20_000)
		memcluster.Empty(t, c, a)
		is, err := c.Stat(bg, a)
		require.NoError(t, err)
		_, err = c.Shard(bg, a.Shard(), &wire.Verb{Verb: &wire.Verb_LeaveDirectory{LeaveDirectory: &wire.LeaveDirectory{
			Dir: uint64(a), Until: int64(eggs.TimeOf(time.Now().Add(24 * time.Hour))), Ctime: int64(is.Ctime),
		}}})
		require.NoError(t, err)
		require.NoError(t, c.SetPolicy(bg, eggs.Root, memcluster.Policy(0, 0), 0)) // so that a collector visits all

		var looks, rounds atomic.Int32 // at a; begun after that
		o := &watcher{Operator: w.Client(), saw: func(q *wire.ShardQuery) {
			if q.GetListSnapshots().GetDir() == uint64(a) {
				looks.Add(1)
			}
			if q.GetListDirs() != nil && looks.Load() > 0 {
				rounds.Add(1)
			}
		}}
		background(t, o, func(s eggs.ShardID) bool { return s == a.Shard() })
		wait.Until(t, "a new collector has looked at all", func() bool { return rounds.Load() > 0 })
		if past, _ := versions(t, c, a); past != 1 {
			t.Fatalf("the name of a directory that is there is kept %d times", past)
		}
		_, err = newCollector(c).CollectDir(bg, b)
		require.NoError(t, err)
		wait.Until(t, "nothing is kept", func() bool { past, markers := versions(t, c, a); return past+markers == 0 })
	})
}

// TestEmptyDirectoriesAreKept: what was removed comes back as it was for as long as the policy says, a directory in
// which nothing was, too: its owner could not write to what root has. Guard: keptUntil.
func TestEmptyDirectoriesAreKept(t *testing.T) {
	needs.Time(t)
	for _, row := range []struct {
		say      string
		keep     time.Duration
		versions uint32
		then     func(t *testing.T, w *memcluster.World, c *client.Client) // ends it
	}{
		{"for a time", 100 * time.Hour, 0, func(_ *testing.T, w *memcluster.World, _ *client.Client) {
			w.Advance(101 * time.Hour)
		}},
		{"for their number", 0, 1, func(t *testing.T, _ *memcluster.World, c *client.Client) {
			require.NoError(t, c.SetPolicy(bg, eggs.Root, snapshot(0, 0), 0))
		}},
	} {
		t.Run(row.say, func(t *testing.T) {
			w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(row.keep, row.versions))
			a, err := c.Mkdir(bg, eggs.Root, "a", client.CreateOptions{Mode: 0o700, UID: 5, GID: 6})
			require.NoError(t, err)
			require.NoError(t, c.SetXattr(bg, a.ID, "user.x", []byte("y"), false, false))
			const n = 300 // more than one request leaves alone
			for i := range n {
				memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint(i))
			}
			memcluster.Empty(t, c, eggs.Root)
			w.Advance(50 * time.Hour)
			for range 3 {
				collect(t, c)
			}
			for shard := range uint32(eggs.Shards) { // a shard can't part those of one instant: each has its own
				ans, err := c.Query(bg, &wire.ShardQuery{Shard: shard, Query: &wire.ShardQuery_ListDirs{
					ListDirs: &wire.ListDirs{Due: true, LeftBefore: math.MaxInt64, Limit: 1},
				}})
				if require.NoError(t, err); len(ans.GetListDirs().Ids) > 1 {
					t.Fatalf("shard %d lists %d directories at once", shard, len(ans.GetListDirs().Ids))
				}
			}
			require.NoError(t, c.Restore(bg, "/a", client.Restore{}))
			b, err := c.Walk(bg, "/a")
			if err != nil || b.ID != a.ID || b.Mode != a.Mode || b.UID != 5 || b.GID != 6 || b.Xattrs["user.x"] == nil {
				t.Errorf("%+v came back as %+v, %v", a, b, err)
			}
			require.NoError(t, c.Rmdir(bg, eggs.Root, "a"))
			row.then(t, w, c)
			collect(t, c)
			w.NothingLeft(c)
		})
	}
}
