package scrub

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
)

// TestCheck: a disk that returned without some blocks was trusted until its next pass. Only a large one after a planned
// restart relies on counts, in which garbage can hide a loss.
func TestCheck(t *testing.T) {
	const large = 2 * fewSeeks
	for name, c := range map[string]struct {
		seeks                   int64
		away                    time.Duration
		crashed, garbage, found bool
	}{
		"restart":             {seeks: large, found: true},
		"restart with a leak": {seeks: large, garbage: true},
		"small disk":          {garbage: true, found: true},
		"crash":               {seeks: large, crashed: true, garbage: true, found: true},
		"long absence":        {seeks: large, away: time.Hour, garbage: true, found: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(3)
			w.seeks = c.seeks
			cfg := Config{Disk: w, Shards: w, Queue: diskqueue.New(), Check: true}
			w.run(time.Hour, -1)
			_, stop := start(cfg)
			time.Sleep(time.Minute / 2)
			synctest.Wait()
			running := w.saved
			if stop(); c.crashed {
				w.saved = running
			}
			time.Sleep(c.away)
			if delete(w.intact, block(1)); c.garbage {
				delete(w.linked, block(2))
			}
			w.verified, w.down = 0, true
			s, stop := start(cfg)
			if time.Sleep(5 * time.Second); !s.Status().Checking {
				t.Errorf("%s: the check has ended without a shard", name)
			}
			w.change(func() { w.down = false })
			time.Sleep(time.Minute / 2)
			if stop(); w.linked[block(1)] != c.found || w.verified > 0 || s.Status().Checking {
				t.Errorf("%s: found %t after reading %d blocks; %v", name, w.linked[block(1)], w.verified, s.Status())
			}
		})
	}
}

// TestCheckIsPaced: the listing of a hard disk takes its time from repair's share.
func TestCheckIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, queue := newWorld(100*namesPerPage), diskqueue.New()
		queue.SetRate(diskqueue.Repair, diskqueue.Rate{Bytes: diskqueue.SeekBytes, Spinning: true})
		began := time.Now()
		for range 2 {
			New(Config{Disk: w, Shards: w, Queue: queue}).check(t.Context(), 0)
		}
		if took := time.Since(began); took < 90*time.Second {
			t.Errorf("two listings of 100 pages took %v at a seek a second", took)
		}
	})
}

// TestPassAfterDropout: a disk that returned with empty block files was trusted until its next pass.
func TestPassAfterDropout(t *testing.T) {
	for name, c := range map[string]struct {
		away            time.Duration
		returned, found bool
	}{
		"restart":      {},
		"dropout":      {returned: true, found: true},
		"long absence": {away: time.Hour, found: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(3)
			w.run(time.Hour, -1)
			time.Sleep(c.away)
			w.intact[block(1)] = false
			_, stop := start(Config{Disk: w, Shards: w, Queue: diskqueue.New(), Check: true, Returned: c.returned})
			time.Sleep(time.Hour)
			if stop(); w.linked[block(1)] != c.found {
				t.Errorf("%s: found %t", name, w.linked[block(1)])
			}
		})
	}
}

// TestFlappingDiskFinishesPasses: a dropout does not rewind a pass, and what that has read already is read again.
func TestFlappingDiskFinishesPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1000)
		cfg := Config{Disk: w, Shards: w, NodeRate: 1 << 20, Check: true, Returned: true}
		serve := func(d time.Duration) (passes uint64) {
			cfg.Queue = diskqueue.New()
			s, stop := start(cfg)
			time.Sleep(d)
			stop()
			return s.Stats().Passes
		}
		const uptime = retryPause + 30*time.Second
		if serve(uptime) > 0 || w.verified == 0 {
			t.Fatalf("the first dropout is not within a pass: %d blocks were read", w.verified)
		}
		for n := 0; serve(uptime) == 0; n++ {
			if n == 1000 {
				t.Fatal("no pass has finished")
			}
		}
		serve(uptime)
		if passes := serve(12 * time.Hour); passes != 2 {
			t.Errorf("%d passes after the last dropout, want the interrupted one and another", passes)
		}
	})
}

// TestCheckPostponesStoppedShard: the check waited for a stopped shard, and so ok-to-stop refused the corrective upgrade.
func TestCheckPostponesStoppedShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		delete(w.intact, block(1))
		var corrected atomic.Bool
		stopped := func(s eggs.ShardID) bool { return s == block(1).Shard() && !corrected.Load() }
		s, stop := start(Config{Disk: w, Shards: w, Queue: diskqueue.New(), Check: true, Stopped: stopped})
		if time.Sleep(10 * time.Second); s.Status().Checking {
			t.Error("the check waits for the stopped shard")
		}
		if corrected.Store(true); !s.Status().Checking {
			t.Error("the shard counts as checked")
		}
		time.Sleep(10 * time.Second)
		if stop(); !w.linked[block(1)] || s.Status().Checking {
			t.Errorf("the missing block is marked: %v; %v", w.linked[block(1)], s.Status())
		}
	})
}

// TestNoCheckAfterOwnRestart: a node restarts repeatedly for a stopped replica. Each start began another check, for
// which ok-to-stop waited.
func TestNoCheckAfterOwnRestart(t *testing.T) {
	for name, c := range map[string]struct {
		away                        time.Duration
		crashed, unfinished, checks bool
	}{
		"in good order":        {},
		"the shutdown hung":    {crashed: true, checks: true},
		"during a check":       {unfinished: true, checks: true},
		"the disk comes later": {away: 2 * resumeTime, checks: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(3)
			cfg := Config{Disk: w, Shards: w, Queue: diskqueue.New(), Check: true}
			w.run(time.Hour, -1)
			w.down = c.unfinished
			_, stop := start(cfg)
			time.Sleep(time.Minute / 2)
			synctest.Wait()
			running := w.saved
			if stop(); c.crashed {
				w.saved = running
			}
			time.Sleep(c.away)
			cfg.Resumed = true
			if got := New(cfg).Status().Checking; got != c.checks {
				t.Errorf("%s: checking is %t", name, got)
			}
		})
	}
}

// TestPostponedCheckGoesOn: a check that waits for a stopped shard never ends, so each of the node's own restarts began
// it again. It must only compare that shard, once that answers.
func TestPostponedCheckGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		var isCured atomic.Bool
		cfg := Config{Disk: w, Shards: w, Queue: diskqueue.New(), Check: true}
		cfg.Stopped = func(s eggs.ShardID) bool { return s == block(1).Shard() && !isCured.Load() }
		w.run(time.Hour, -1)
		delete(w.intact, block(1))
		_, stop := start(cfg)
		time.Sleep(time.Minute / 2)
		stop()
		cfg.Resumed = true
		if New(cfg).Status().Checking {
			t.Error("the check begins again")
		}
		isCured.Store(true)
		_, stop = start(cfg)
		time.Sleep(time.Minute / 2)
		if stop(); !w.linked[block(1)] {
			t.Error("the loss in the stopped shard was not found")
		}
	})
}
