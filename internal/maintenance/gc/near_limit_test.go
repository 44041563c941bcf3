package gc_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestNearStored: the collector of a shard's leader knows the directories at nine tenths of their limit stored.
func TestNearStored(t *testing.T) {
	inBubble(t, memcluster.Policy(24*time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		home := memcluster.Mkdir(t, c, eggs.Root, "home")
		memcluster.Put(t, c, home, "f", 800)
		memcluster.Put(t, c, home, "f", 100)
		var leads atomic.Bool
		g := gc.NewCollector(gc.Config{
			Client: c, Leads: func(s eggs.ShardID) bool { return s == home.Shard() && leads.Load() },
		})
		var wg sync.WaitGroup
		wg.Go(func() { g.Run(t.Context()) })
		t.Cleanup(wg.Wait)
		for _, step := range []struct {
			name   string
			limit  uint64
			leader bool
			want   int
		}{
			{"at 90 %", 1000, true, 1},
			{"another node leads", 1000, false, 0},
			{"the leadership returns", 1000, true, 1},
			{"only the budget is exceeded", 1010, true, 0},
		} {
			require.NoError(t, c.SetPolicy(bg, home, &wire.Policies{
				Stored: &wire.StoredPolicy{MaxBytes: step.limit}, History: &wire.HistoryPolicy{MaxBytes: 1},
			}, 0))
			leads.Store(step.leader)
			time.Sleep(gc.DefaultInterval + 30*time.Second)
			got, _ := g.NearLimits()
			if len(got) != step.want || len(got) > 0 && (got[0].Dir != uint64(home) || got[0].Retained != 800) {
				t.Errorf("%s: %v", step.name, got)
			}
		}
	})
}

// TestNearQuota: the collector knows a directory while that uses nine tenths of its quota, unless it is a volume.
func TestNearQuota(t *testing.T) {
	inBubble(t, memcluster.Policy(24*time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		home := memcluster.Mkdir(t, c, eggs.Root, "home")
		volume, err := c.MakeVolume(bg, eggs.Root, "volume", client.CreateOptions{}, nil)
		require.NoError(t, err)
		setQuota := func(dir eggs.InodeID, bytes uint64) {
			require.NoError(t, c.SetPolicy(bg, dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: bytes}}, 0))
		}
		for _, dir := range []eggs.InodeID{home, volume.ID} {
			setQuota(dir, 1000)
			memcluster.Put(t, c, dir, "f", 900)
		}
		var leads, paused atomic.Bool
		leads.Store(true)
		watches := func(s eggs.ShardID) bool { return leads.Load() && (s == home.Shard() || s == volume.ID.Shard()) }
		g := gc.NewCollector(gc.Config{
			Client: c, Watches: watches, Leads: func(s eggs.ShardID) bool { return watches(s) && !paused.Load() },
		})
		var wg sync.WaitGroup
		wg.Go(func() { g.Run(t.Context()) })
		t.Cleanup(wg.Wait)
		for _, step := range []struct {
			name string
			do   func()
			want uint64
		}{
			{"at 90 %", func() {}, 1},
			{"another node leads", func() { leads.Store(false) }, 0},
			{"the leadership returns", func() { leads.Store(true) }, 1},
			{"the quota is raised", func() { setQuota(home, 1001) }, 0},
			{"it is lowered while the collection is paused", func() { paused.Store(true); setQuota(home, 900) }, 1},
		} {
			step.do()
			time.Sleep(gc.DefaultInterval + 30*time.Second)
			_, got := g.NearLimits()
			if got.Count != step.want || got.Count > 0 && got.Fullest[0].Dir != uint64(home) {
				t.Errorf("%s: %v", step.name, got)
			}
		}
	})
}
