package gc_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// wantListed checks the names that a directory lists at a time.
func wantListed(t *testing.T, c *client.Client, dir eggs.InodeID, at eggs.Time, want string) {
	t.Helper()
	var names []string
	for e, err := range client.Entries(bg, c.At(at), dir) {
		require.NoError(t, err)
		names = append(names, e.Name)
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		t.Errorf("the listing is %q, want %q", got, want)
	}
	require.NoError(t, client.CheckComplete(bg, c.At(at), dir))
}

// wantRefused checks that a directory cannot be listed at a time, and returns the time that the error names.
func wantRefused(t *testing.T, c *client.Client, dir eggs.InodeID, at eggs.Time) eggs.Time {
	t.Helper()
	entries, _, _, err := c.At(at).ReadDir(bg, dir, 0, 100, true)
	incomplete, ok := errors.AsType[history.IncompleteError](err)
	if !ok || eggs.KindOf(err) != eggs.IO {
		t.Fatalf("the listing has %d entries and the error %v, want it refused", len(entries), err)
	}
	if err := client.CheckComplete(bg, c.At(at), dir); !errors.Is(err, incomplete) {
		t.Errorf("CheckComplete: %v, want %v", err, incomplete)
	}
	return incomplete.Since
}

// TestExpiredTimeIsRefused: a time before the retention listed the files that were left, so a copy of it succeeded
// with a part of the tree.
func TestExpiredTimeIsRefused(t *testing.T) {
	needs.Time(t)
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		quiet := memcluster.Mkdir(t, c, eggs.Root, "quiet")
		memcluster.Apart(t, c, quiet)
		dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
		memcluster.Put(t, c, quiet, "moved", 10)
		require.NoError(t, c.Rename(bg, quiet, "moved", dir, "far", false))
		memcluster.Put(t, c, dir, "kept", 10)
		then := pause()
		memcluster.Put(t, c, quiet, "new", 10)
		require.NoError(t, c.Unlink(bg, dir, "far", 0))
		time.Sleep(2 * time.Hour)
		wantListed(t, c, dir, then, "far kept") // its retention has ended, but it is still there

		collectAll(t, newCollector(c))
		require.NoError(t, c.SetPolicy(bg, eggs.Root, memcluster.Policy(100*time.Hour, 0), 0))
		since := wantRefused(t, c, dir, then)
		wantRefused(t, c, dir, since-1)
		wantListed(t, c, dir, since, "kept")
		wantListed(t, c, quiet, then, "")
		_, err := c.At(then).Lookup(bg, dir, "kept")
		require.NoError(t, err)
		entries, _, _, err := c.At(then).ReadDir(history.WithPartial(bg), dir, 0, 100, true)
		if err != nil || len(entries) != 1 {
			t.Errorf("a partial listing has %v, %v, want the file that remains", entries, err)
		}
		memcluster.Check(t, c)
	})
}

// TestPurgedTimeIsRefused: a purge removes versions within the retention. A directory that it had collected was listed
// as empty where it had been before a move.
func TestPurgedTimeIsRefused(t *testing.T) {
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		from, to := memcluster.Mkdir(t, c, eggs.Root, "from"), memcluster.Mkdir(t, c, eggs.Root, "to")
		sub := memcluster.Mkdir(t, c, from, "sub")
		memcluster.Put(t, c, sub, "f", 10)
		beforeMove := pause()
		require.NoError(t, c.Rename(bg, from, "sub", to, "sub", false))
		afterMove := pause()
		memcluster.Empty(t, c, to)
		afterRemoval := pause()
		_, err := newCollector(c).CollectNow(bg, to, "sub")
		require.NoError(t, err)

		wantRefused(t, c, to, afterMove)
		wantListed(t, c, to, afterRemoval, "")
		wantListed(t, c, from, beforeMove, "sub")
		if since := wantRefused(t, c, sub, beforeMove); since != 0 {
			t.Errorf("a collected directory can be listed since %v", since)
		}
	})
}

// TestRemovalSpoilsOnlyItsTimes: a time before a removed version, or between the expired and the purged ones, is listed.
func TestRemovalSpoilsOnlyItsTimes(t *testing.T) {
	needs.Time(t)
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		far := memcluster.Mkdir(t, c, eggs.Root, "far")
		memcluster.Apart(t, c, far)
		dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
		memcluster.Put(t, c, dir, "kept", 10)
		// exist returns a time at which a file existed. Its inode is in the directory's shard, or in that of far.
		exist := func(name string, createdIn eggs.InodeID) eggs.Time {
			memcluster.Put(t, c, createdIn, name, 10)
			require.NoError(t, c.Rename(bg, createdIn, name, dir, name, false))
			then := pause()
			require.NoError(t, c.Unlink(bg, dir, name, 0))
			return then
		}
		before := pause()
		expired := exist("expired", dir)
		time.Sleep(2 * time.Hour)
		collectAll(t, newCollector(c))
		between := pause()
		purged := []eggs.Time{exist("core", dir), exist("moved", far)}
		for _, name := range []string{"moved", "core"} {
			_, err := newCollector(c).CollectNow(bg, dir, name)
			require.NoError(t, err)
		}

		wantListed(t, c, dir, before, "kept")
		wantListed(t, c, dir, between, "kept")
		for _, at := range append(purged, expired) {
			wantListed(t, c, dir, wantRefused(t, c, dir, at), "kept")
		}
		if next := wantRefused(t, c, dir, expired); next > between {
			t.Errorf("the next complete time is %v, want one before %v", next, between)
		}
	})
}

// TestThinnedTimeIsListed: a thinned version gives its time to the one before it, and no time is refused.
func TestThinnedTimeIsListed(t *testing.T) {
	inBubble(t, memcluster.Policy(100*time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		x := &changes{t: t, c: c, dir: eggs.Root, name: "log"}
		x.replace(6, true)
		time.Sleep(time.Hour)
		if r := collectAll(t, newCollector(c)); r.Versions == 0 {
			t.Fatal("nothing was thinned")
		}
		wantListed(t, c, x.dir, x.all[1].made, "log")
	})
}

// TestTimeBeforeUpgradeGoesByRetention: no directory has recorded what expired under an earlier protocol.
func TestTimeBeforeUpgradeGoesByRetention(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1"), Protocol: wire.ExpiryVersion - 1}
		w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(time.Hour, 0))
		dir, unchanged := memcluster.Mkdir(t, c, eggs.Root, "dir"), memcluster.Mkdir(t, c, eggs.Root, "unchanged")
		memcluster.Put(t, c, unchanged, "f", 10)
		memcluster.Put(t, c, dir, "deleted", 10)
		early := pause()
		require.NoError(t, c.Unlink(bg, dir, "deleted", 0))
		time.Sleep(2 * time.Hour)
		collectAll(t, newCollector(c))
		late := pause()
		memcluster.Put(t, c, dir, "before", 10)
		check := func() {
			t.Helper()
			wantListed(t, c, dir, wantRefused(t, c, dir, early), "")
			wantListed(t, c, dir, late, "")
			wantListed(t, c, unchanged, early, "f")
		}
		check()

		time.Sleep(2 * time.Hour) // an idle shard removes nothing
		w.Apply(&wire.ShardEntry{Version: wire.ExpiryVersion, Request: &wire.ShardRequest{Shard: uint32(dir.Shard())}})
		memcluster.Put(t, c, dir, "after", 10)
		time.Sleep(2 * time.Hour)
		check()
	})
}
