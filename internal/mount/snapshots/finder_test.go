package snapshots

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// counting counts the requests of a Finder.
type counting struct {
	*client.Client
	polls, searches atomic.Int32
}

func (c *counting) PollSnapshot(ctx context.Context, root eggs.InodeID, name string) (client.SnapshotPoll, error) {
	c.polls.Add(1)
	return c.Client.PollSnapshot(ctx, root, name)
}

func (c *counting) SnapshotContaining(ctx context.Context, dir eggs.InodeID, name string) (client.NamedSnapshot, error) {
	c.searches.Add(1)
	return c.Client.SnapshotContaining(ctx, dir, name)
}

// fixture has the directories /volume/a/b, and a Finder whose key is confined to the volume.
type fixture struct {
	*testing.T
	*Finder
	client       *counting
	volume, a, b eggs.InodeID
	removed      chan ID
}

func run(t *testing.T, test func(f *fixture)) {
	bubble.Run(t, func(t *testing.T) {
		net := memnet.New(1).Host("127.0.0.1")
		w := memcluster.New(t, memcluster.Config{Nodes: 1, Disks: 1, Network: net})
		f := &fixture{T: t, removed: make(chan ID, 8)}
		f.volume = memcluster.MakeVolume(t, w.Client(), eggs.Root, "volume", nil)
		f.client = &counting{Client: w.ConfinedClient(f.volume, client.Options{Network: net})}
		f.a = memcluster.Mkdir(t, f.client, f.volume, "a")
		f.b = memcluster.Mkdir(t, f.client, f.a, "b")
		f.Finder = NewFinder(t.Context(), Config{
			Client: f.client, Root: f.volume, OnRemoved: func(id ID) { f.removed <- id },
		})
		test(f)
	})
}

func (f *fixture) make(root eggs.InodeID, name string) client.NamedSnapshot {
	f.Helper()
	s, err := f.client.MakeSnapshot(f.Context(), root, name, client.SnapshotOptions{})
	require.NoError(f, err)
	return s
}

func (f *fixture) remove(s client.NamedSnapshot) {
	f.Helper()
	require.NoError(f, f.client.RemoveSnapshot(f.Context(), s))
}

// finds checks what a name in b's .snapshot means. A zero snapshot stands for none.
func (f *fixture) finds(name string, want client.NamedSnapshot) *View {
	f.Helper()
	v, a, err := f.Find(f.Context(), User{}, f.b, name)
	if want.Epoch == 0 && eggs.KindOf(err) != eggs.NotExist || want.Epoch != 0 && (err != nil || v.ID != idOf(want) || a.ID != f.b) {
		f.Fatalf("%s is %v, %v; want %v", name, v, err, idOf(want))
	}
	return v
}

// pollsIn returns how many requests the Finder sends while it is left alone.
func (f *fixture) pollsIn(d time.Duration) int32 {
	before := f.client.polls.Load()
	time.Sleep(d)
	synctest.Wait()
	return f.client.polls.Load() - before
}

// TestFindIsCurrent: each change of what a name means shows at once, and without one a lookup takes one request.
func TestFindIsCurrent(t *testing.T) {
	run(t, func(f *fixture) {
		none := client.NamedSnapshot{}
		f.finds("s", none)
		far := f.make(f.volume, "s")
		first := f.finds("s", far)
		polls, searches := f.client.polls.Load(), f.client.searches.Load()
		if f.finds("s", far); f.client.polls.Load() != polls+1 || f.client.searches.Load() != searches {
			f.Error("the second lookup has taken more than one request")
		}
		near := f.make(f.a, "s")
		f.finds("s", near)
		f.remove(near)
		f.finds("s", far)
		f.remove(far)
		again := f.make(f.volume, "s")
		if f.finds("s", again).Salt == first.Salt {
			f.Error("a reused name has the same inode numbers")
		}
		if err := first.Use(f.Context()); eggs.KindOf(err) != eggs.Stale {
			f.Errorf("the earlier snapshot of the name: %v", err)
		}
		f.remove(again)
		f.finds("s", none)
		f.finds("bad name", none)
	})
}

// TestWatch: snapshots are polled together, and only while they are cached or open. A removal is noticed either way.
func TestWatch(t *testing.T) {
	run(t, func(f *fixture) {
		cached, open, idle := f.make(f.b, "cached"), f.make(f.b, "open"), f.make(f.b, "idle")
		f.finds("cached", cached)
		openView, idleView := f.finds("open", open), f.finds("idle", idle)
		require.NoError(f, openView.Open(f.Context()))
		if n := f.pollsIn(10*time.Second + time.Second/2); n != 10 {
			f.Errorf("%d polls in 10 s", n)
		}
		noticed := func(s client.NamedSnapshot) {
			f.Helper()
			f.remove(s)
			if f.pollsIn(time.Second); len(f.removed) != 1 || <-f.removed != idOf(s) {
				f.Fatalf("the removal of %s was not reported once", s.Name)
			}
		}
		noticed(cached)
		f.pollsIn(2 * CacheTime)
		noticed(open)
		if err := openView.Explain(f.Context(), eggs.NotExist); eggs.KindOf(err) != eggs.Stale {
			f.Errorf("a failed read of a removed snapshot: %v", err)
		}
		if err := idleView.Explain(f.Context(), eggs.NotExist); eggs.KindOf(err) != eggs.Corrupt {
			f.Errorf("a failed read of a listed snapshot: %v", err)
		}
		openView.Close()
		f.remove(idle)
		if n := f.pollsIn(2 * CacheTime); n != 0 || len(f.watcher.watches) > 0 {
			f.Errorf("%d polls and %d watches of an idle mount", n, len(f.watcher.watches))
		}
		if err := idleView.Use(f.Context()); eggs.KindOf(err) != eggs.Stale {
			f.Errorf("the first use after a pause: %v", err)
		}
	})
}

// TestFindChecksAncestors: a directory that was moved out of a private one does not show what it had there.
func TestFindChecksAncestors(t *testing.T) {
	run(t, func(f *fixture) {
		_, err := f.client.SetAttr(f.Context(), f.a, client.SetAttr{Mode: new(uint32(0o700)), UID: new(uint32(7))})
		require.NoError(f, err)
		f.make(f.volume, "s")
		require.NoError(f, f.client.Rename(f.Context(), f.a, "b", f.volume, "b", false))
		noGroups := func() ([]uint32, bool) { return nil, true }
		owner, other := User{7, 7, noGroups}, User{8, 8, noGroups}
		_, _, err = f.Find(f.Context(), owner, f.b, "s")
		require.NoError(f, err)
		if _, _, err := f.Find(f.Context(), other, f.b, "s"); eggs.KindOf(err) != eggs.Permission {
			f.Errorf("another user: %v", err)
		}
		_, _, err = NewFinder(f.Context(), Config{Client: f.client, Root: f.b}).Find(f.Context(), other, f.b, "s")
		require.NoError(f, err) // b is the mount point
	})
}
