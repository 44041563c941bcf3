package gc_test

import (
	"context"
	"fmt"
	"math/rand"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// changed is a version of a file, as the test knows it.
type changed struct {
	id         eggs.InodeID
	made, over eggs.Time // over: when it was replaced or removed; 0: it was not
	thin       bool
}

// changes makes versions of one name, as mounts do that let programs change files.
type changes struct {
	t    testing.TB
	c    *client.Client
	dir  eggs.InodeID
	name string
	all  []changed
}

// replace makes n versions, each of which replaces the one before. With thin each begins from that one.
func (x *changes) replace(n int, thin bool) {
	x.t.Helper()
	for range n {
		link := &wire.LinkFile{Dir: uint64(x.dir), Name: x.name}
		last := x.last()
		if last != nil && thin {
			link.Follows = uint64(last.id)
		}
		r, err := x.c.Shard(bg, x.dir.Shard(),
			&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
			&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: link}})
		require.NoError(x.t, err)
		at := eggs.Time(r.Results[1].GetLinked().Time)
		if last != nil {
			last.over, last.thin = at, thin
		}
		x.all = append(x.all, changed{id: eggs.InodeID(r.Results[0].GetConstructed().Id), made: at})
	}
}

// last returns what has the name now.
func (x *changes) last() *changed {
	if n := len(x.all); n > 0 && x.all[n-1].over == 0 {
		return &x.all[n-1]
	}
	return nil
}

func (x *changes) remove() {
	if last := x.last(); last != nil {
		r, err := x.c.Shard(bg, x.dir.Shard(), &wire.Verb{Verb: &wire.Verb_Unlink{
			Unlink: &wire.Unlink{Dir: uint64(x.dir), Name: x.name},
		}})
		require.NoError(x.t, err)
		last.over = eggs.Time(r.Results[0].GetUnlinked().Time)
	}
}

// stay returns the versions that should be left.
func (x *changes) stay(now eggs.Time) (ids []eggs.InodeID) {
	minute := eggs.Time(-1)
	for i, v := range x.all {
		if i > 0 && x.all[i-1].over != v.made {
			minute = -1 // the name was free
		}
		over := v.over / eggs.Time(eggs.ThinTo)
		if !v.thin || over != minute || v.over+eggs.Time(eggs.ThinAfter) > now {
			ids = append(ids, v.id)
		}
		minute = -1
		if v.thin {
			minute = over
		}
	}
	return ids
}

// left returns the versions that are left.
func (x *changes) left() (ids []eggs.InodeID) {
	for since, end := int64(1), false; !end; {
		ans, err := x.c.Query(bg, &wire.ShardQuery{
			Shard: uint32(x.dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(x.dir), Name: x.name, Since: since, Limit: 50,
			}},
		})
		require.NoError(x.t, err)
		l := ans.GetListSnapshots()
		for _, e := range l.Edges {
			if id := eggs.InodeID(e.Target); id != 0 && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
			since = e.Time
		}
		end = l.End
	}
	return ids
}

// groupTime returns the time of the directory's group.
func (x *changes) groupTime() eggs.Time {
	r, err := x.c.Shard(bg, x.dir.Shard())
	require.NoError(x.t, err)
	return eggs.Time(r.Time)
}

// TestThin: a database makes a hundred versions a second. Of those that nobody else has replaced one a minute stays,
// the one that the file was at the full minute, whenever and however often the collector looks. A version that somebody
// may miss stays.
func TestThin(t *testing.T) {
	needs.Time(t)
	for seed := range seed.Runs(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, memcluster.Policy(100*time.Hour, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
				thinAtRandom(t, w, c, rand.New(rand.NewSource(int64(seed))))
			})
		})
	}
}

// thinAtRandom needs the fake clock: no version may become due between a collection and its check.
func thinAtRandom(t *testing.T, w *memcluster.World, c *client.Client, rnd *rand.Rand) {
	x := &changes{t: t, c: c, dir: eggs.Root, name: "db"}
	g := newCollector(c)
	for range 60 {
		switch rnd.Intn(10) {
		case 0:
			x.replace(1, false)
		case 1:
			x.remove()
		case 2:
			_, err := g.CollectDir(bg, x.dir)
			require.NoError(t, err)
		case 3, 4, 5:
			w.Advance(time.Duration(rnd.Intn(200)) * time.Second)
		default:
			x.replace(1+rnd.Intn(5), true)
		}
	}
	for _, later := range []time.Duration{0, eggs.ThinAfter + time.Minute} {
		w.Advance(later)
		collectAll(t, g)
		if got, want := x.left(), x.stay(x.groupTime()); !slices.Equal(got, want) {
			t.Fatalf("of %d versions %d are left, want %d", len(x.all), len(got), len(want))
		}
	}
	for _, v := range x.all { // at each full minute the snapshot is unchanged
		at := v.over - v.over%eggs.Time(eggs.ThinTo)
		if v.over == 0 || at < v.made {
			continue
		}
		if e, err := c.At(at).Lookup(bg, x.dir, x.name); err != nil || e.Target != v.id {
			t.Errorf("at %v the file was %v, and is said to have been %v, %v", at, v.id, e.Target, err)
		}
	}
	memcluster.Check(t, c)
}

// TestThinKeepsRenamedFile: a file that is renamed onto a name that is being changed, and is then changed itself, is no
// intermediate version of that name. It used to be thinned out like one, whatever the snapshot policy.
func TestThinKeepsRenamedFile(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(100*time.Hour, 0))
	other := &changes{t: t, c: c, dir: eggs.Root, name: "other"}
	other.replace(1, false)
	x := &changes{t: t, c: c, dir: eggs.Root, name: "db"}
	w.Advance(time.Duration(eggs.Time(time.Minute) - x.groupTime()%eggs.Time(time.Minute)))
	x.replace(2, true)
	require.NoError(t, c.Rename(bg, eggs.Root, other.name, eggs.Root, x.name, false))
	x.all = append(x.all, other.all[0])
	x.replace(1, true)
	w.Advance(eggs.ThinAfter + time.Minute)
	collectAll(t, newCollector(c))
	if !slices.Contains(x.left(), other.all[0].id) {
		t.Error("the renamed file was collected")
	}
}

// short cuts what a listing of a directory has of a name, as a shard does when there are more than 10,000 edges.
type short struct{ client.Operator }

func (s short) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	ans, err := s.Operator.Query(ctx, q)
	if l := ans.GetListSnapshots(); q.GetListSnapshots().GetName() == "" && len(l.GetEdges()) > 1001 {
		l.Edges = slices.Delete(l.Edges, 1000, len(l.Edges)-1) // the current one is the last
	}
	return ans, err
}

// TestThinLongName: a listing of a directory has not all versions of such a file. They go all the same, and a later
// visit costs what is new, not what has been kept.
func TestThinLongName(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(1000*time.Hour, 0))
	x := &changes{t: t, c: c, dir: eggs.Root, name: "db"}
	x.replace(1100, false) // from before files could change
	for range 50 {
		x.replace(6, true)
		w.Advance(time.Minute)
	}
	asked := 0
	o := &watcher{Operator: short{c}, saw: func(q *wire.ShardQuery) {
		if l := q.GetListSnapshots(); l.GetSince() != 0 {
			l.Limit = 20
			asked++
		}
	}}
	g := newCollector(o)
	check := func(most int) {
		t.Helper()
		asked = 0
		_, err := g.CollectDir(bg, x.dir)
		require.NoError(t, err)
		if got, want := x.left(), x.stay(x.groupTime()); !slices.Equal(got, want) {
			t.Fatalf("of %d versions %d are left, want %d", len(x.all), len(got), len(want))
		}
		if asked > most {
			t.Errorf("it took %d questions", asked)
		}
	}
	check(100)
	check(2)
	x.replace(30, true)
	w.Advance(eggs.ThinAfter + time.Minute)
	check(8)
	memcluster.Check(t, c)
}

// TestThinIsDue: nothing else may be due in the directory for a day, and whoever keeps nothing needs the replaced
// version for some minutes, too: a program on a mount may still read it.
func TestThinIsDue(t *testing.T) {
	for _, keep := range []time.Duration{0, 100 * time.Hour} {
		w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(keep, 0))
		x := &changes{t: t, c: c, dir: eggs.Root, name: "f"}
		now := x.groupTime()
		w.Advance(time.Duration(eggs.Time(time.Minute) - now%eggs.Time(time.Minute)))
		x.replace(3, true)
		collectAll(t, newCollector(c))
		if got := x.left(); len(got) != 3 {
			t.Fatalf("%d of 3 versions are left at once", len(got))
		}
		w.Advance(eggs.ThinAfter)
		due := false
		for _, before := range []eggs.Time{0, x.groupTime()} {
			ans, err := c.Query(bg, &wire.ShardQuery{
				Shard: uint32(x.dir.Shard()),
				Query: &wire.ShardQuery_ListDirs{ListDirs: &wire.ListDirs{Due: true, LeftBefore: int64(before)}},
			})
			require.NoError(t, err)
			due = due || slices.Contains(ans.GetListDirs().GetIds(), uint64(x.dir))
		}
		if !due {
			t.Error("the directory is not to be looked at when a version may go")
		}
		collectAll(t, newCollector(c))
		want := 2
		if keep == 0 {
			want = 1
		}
		if got := x.left(); len(got) != want {
			t.Errorf("%d versions are left after 10 minutes, want %d", len(got), want)
		}
	}
}
