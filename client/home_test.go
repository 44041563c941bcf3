package client_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

func setShards(t *testing.T, c *client.Client, dir eggs.InodeID, perSubdirectory bool) {
	t.Helper()
	must(t, c.SetPolicy(bg, dir, &wire.Policies{Shards: &wire.ShardsPolicy{PerSubdirectory: perSubdirectory}}, 0))
	time.Sleep(client.PolicyKeep)
}

// shardsOfNew makes directories, and counts them by shard.
func shardsOfNew(t *testing.T, c *client.Client, parent eggs.InodeID, prefix string, n int) map[eggs.ShardID]int {
	counts := map[eggs.ShardID]int{}
	for i := range n {
		counts[mkdir(t, c, parent, fmt.Sprint(prefix, i)).Shard()]++
	}
	return counts
}

// TestHomesAreSpread: homes that are made in a row, as the command line and both kinds of mounts do.
func TestHomesAreSpread(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		for i, o := range []client.Options{{}, {Lease: true}, {WriteBehind: true}} {
			homes := mkdir(t, c, eggs.Root, fmt.Sprint(i))
			setShards(t, c, homes, true)
			for shard, n := range shardsOfNew(t, w.ClientWith(o), homes, "", 1000) {
				if n > 16 {
					t.Errorf("client %d: shard %d has %d homes", i, shard, n)
				}
			}
		}
	})
}

// TestHomeKeepsItsShard: from the policy on, also in an existing home, until the home is full or the policy ends.
func TestHomeKeepsItsShard(t *testing.T) {
	const batch, limit = 70, 200 // a batch is more than two runs of other directories
	client.SetMaxHomeEntries(t, limit)
	bubble.Run(t, func(t *testing.T) {
		w, admin := newCluster(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{Lease: true})
		homes := mkdir(t, c, eggs.Root, "home")
		home := mkdir(t, c, homes, "anna")
		old := dirApart(t, c, home, home)
		check := func(when string, dir eggs.InodeID, together bool) {
			t.Helper()
			if got := shardsOfNew(t, c, dir, when, batch); (got[home.Shard()] == batch) != together {
				t.Errorf("%s: directories by shard: %v; the home is in %d", when, got, home.Shard())
			}
		}
		count := func() {
			report(t, admin)
			time.Sleep(client.PolicyKeep)
		}
		check("before the policy", old, false)
		memcluster.Empty(t, c, old)
		setShards(t, admin, homes, true)
		wantKind(t, admin.SetPolicy(bg, old, &wire.Policies{Shards: &wire.ShardsPolicy{}}, 0), eggs.Invalid)
		check("in the home", home, true)
		count()
		check("below a directory of another shard", old, true)
		check("up to the limit", old, true)
		count()
		check("above the limit", old, false)
		memcluster.Empty(t, c, old)
		count()
		check("below the limit again", old, true)
		setShards(t, admin, homes, false)
		check("after the policy", old, false)
		memcluster.Check(t, admin)
	})
}

// TestMkdirsLeaveRegistrations: a burst of mkdirs in a home does not use up the client's registrations in that shard,
// for which its next create would have to wait.
func TestMkdirsLeaveRegistrations(t *testing.T) {
	needs.Time(t)
	limit := wire.RegistrationLimit(wire.MaxVersion)
	bubble.Run(t, func(t *testing.T) {
		w, admin := newCluster(t, memcluster.Config{Network: inMemory(t)})
		setShards(t, admin, eggs.Root, true)
		home := mkdir(t, admin, eggs.Root, "anna")
		c := w.ClientWith(client.Options{Lease: true})
		const programs = 32 // the registrations of one would be idle and end before it reached the limit
		var wg sync.WaitGroup
		for i := range programs {
			dir := mkdir(t, c, home, fmt.Sprint(i))
			wg.Go(func() { shardsOfNew(t, c, dir, "", limit*7/8/programs) })
		}
		wg.Wait()
		all, err := admin.Registrations(bg, 0, c.ID())
		must(t, err)
		if n := len(all); n < limit/4 || n > limit*3/4 {
			t.Errorf("the client has %d of %d registrations", n, limit)
		}
	})
}

// TestManyDirectoriesInHome: a client could write or lock in only 1,024 directories of a home, and have 4,096 new files
// open. It keeps its files and locks in more through a failover, beyond the time after which a silent one is evicted.
func TestManyDirectoriesInHome(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		w, other := newCluster(t, memcluster.Config{Network: inMemory(t)})
		setShards(t, other, eggs.Root, true)
		home := mkdir(t, other, eggs.Root, "anna")
		c := w.ClientWith(client.Options{Lease: true})
		locks := func(c *client.Client, dir eggs.InodeID) bool {
			conflict, err := c.SetLocks(bg, dir, "part", client.Fcntl, []client.LockRange{wholeFile})
			must(t, err)
			return conflict == nil
		}
		dirs := make([]eggs.InodeID, 4200)
		writers := make([]client.Writer, len(dirs))
		for i := range dirs {
			dirs[i] = mkdir(t, c, home, fmt.Sprint(i))
			if dirs[i].Shard() != home.Shard() || !locks(c, dirs[i]) {
				t.Fatalf("directory %d is not locked in the home's shard", i)
			}
			var err error
			writers[i], err = c.Create(bg, dirs[i], "part", exclusively)
			must(t, err)
		}
		time.Sleep(idle)
		g := home.Shard().Group()
		w.Elect(g, (w.Leader(g)+1)%len(w.Nodes))
		time.Sleep(wire.RegistrationOverdue + wire.HeartbeatInterval)
		for i, dir := range dirs {
			if locks(other, dir) {
				t.Fatalf("another client has got the lock in directory %d", i)
			}
			must(t, c.CheckLocks(bg, dir))
			mustClose(t, writers[i])
		}
	})
}

// TestLinksInHome: a link takes at most 2 commits, and its removal 1.5, with their shares of the directories.
func TestLinksInHome(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const dirs, files = 40, 15
		w, admin := newCluster(t, memcluster.Config{Network: inMemory(t)})
		setShards(t, admin, eggs.Root, true)
		c := w.ClientWith(client.Options{Lease: true})
		home := mkdir(t, c, eggs.Root, "anna")
		var cache []eggs.InodeID
		for i := range dirs {
			cache = append(cache, mkdir(t, c, home, fmt.Sprint(i)))
			for j := range files {
				put(t, c, cache[i], fmt.Sprint(j), nil)
			}
		}
		commitsOf := func(what string, limit float64, f func()) {
			t.Helper()
			var n uint64
			for _, entries := range w.Groups() {
				n -= entries
			}
			f()
			for _, entries := range w.Groups() {
				n += entries
			}
			if each := float64(n) / (dirs * files); each > limit {
				t.Errorf("%s takes %.2f commits", what, each)
			}
		}
		env := mkdir(t, c, home, "env")
		commitsOf("a link", 2, func() {
			for i, from := range cache {
				to := mkdir(t, c, env, fmt.Sprint(i))
				for j := range files {
					_, err := c.Link(bg, from, fmt.Sprint(j), to, fmt.Sprint(j))
					must(t, err)
				}
			}
		})
		commitsOf("its removal", 1.5, func() { memcluster.Empty(t, c, env) })
	})
}
