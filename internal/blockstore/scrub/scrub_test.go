package scrub

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/wire"
)

const (
	mib = 1 << 20
	// testShard is compared by count in the first passes of disk 1.
	testShard = 3
)

// world is a disk, and shards that list only what they must. Block n belongs to file n.
type world struct {
	mu       sync.Mutex
	intact   map[eggs.BlockID]bool // the blocks on the disk
	linked   map[eggs.BlockID]bool // those of files: whether they are marked
	saved    []byte
	down     bool // the shards
	unlisted bool // the disk's list of testShard is damaged
	lost     bool // the disk knows of a loss
	writing  []uint64
	seeks    int64
	verified int
	lists    int // of testShard, in full
	reports  []uint64
}

func block(n uint64) eggs.BlockID { return eggs.MakeBlockID(testShard, n) }

func newWorld(blocks uint64) *world {
	w := &world{intact: map[eggs.BlockID]bool{}, linked: map[eggs.BlockID]bool{}}
	for n := range blocks {
		w.intact[block(n+1)], w.linked[block(n+1)] = true, false
	}
	return w
}

func (w *world) List(shard eggs.ShardID) ([]eggs.BlockID, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if shard != testShard {
		return nil, nil
	}
	if w.unlisted {
		return nil, eggs.Corrupt
	}
	return slices.Sorted(maps.Keys(w.intact)), nil
}

func (w *world) Stat(id eggs.BlockID) (uint32, diskqueue.Cost, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, ok := w.intact[id]; !ok {
		return 0, diskqueue.Cost{}, eggs.NotExist
	}
	return mib, diskqueue.CostOf(mib, mib), nil
}

func (w *world) Verify(id eggs.BlockID, _ uint32) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.verified++; !w.intact[id] {
		return eggs.Corrupt
	}
	return nil
}

func (w *world) Usage() Usage { return Usage{Disks: 2, Cost: diskqueue.Cost{Seeks: w.seeks}} }

func (w *world) Losses() func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.lost {
		return nil
	}
	return func() { w.change(func() { w.lost = false }) }
}

// change calls f while no scrubber uses the world.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) Load() ([]byte, error) {
	if w.saved == nil {
		return nil, eggs.NotExist
	}
	return w.saved, nil
}

func (w *world) Save(b []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.saved = b
	return nil
}

func (w *world) Query(_ context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	page := &wire.DiskBlocks{End: true, NextBlock: uint64(block(1 << 40))}
	switch {
	case q.Shard != testShard:
	case w.down:
		return nil, eggs.Unavailable
	case q.GetReportBad() != nil:
		w.reports = append(w.reports, q.GetReportBad().Blocks[0].Block)
	case q.GetGetSpans() != nil:
		return &wire.ShardAnswer{Answer: &wire.ShardAnswer_GetSpans{GetSpans: &wire.Spans{
			Read: []*wire.Certificate{{Block: q.GetGetSpans().File}},
		}}}, nil
	default:
		all := q.GetBlocksOnDisk().All
		if all {
			w.lists++
		}
		page.Transient = w.writing
		for id, marked := range w.linked {
			if marked {
				page.Damaged = append(page.Damaged, uint64(id))
			}
			if marked || all {
				page.Linked = append(page.Linked, &wire.BadBlock{File: uint64(id), Block: uint64(id)})
			} else {
				page.Omitted++
			}
		}
	}
	return &wire.ShardAnswer{Answer: &wire.ShardAnswer_BlocksOnDisk{BlocksOnDisk: page}}, nil
}

func (w *world) Shard(_ context.Context, _ eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.linked[eggs.BlockID(verbs[0].GetMarkDamaged().Damaged[0])] = true
	return &wire.ShardReply{}, nil
}

// start runs a scrubber until stop is called.
func start(cfg Config) (s *Scrubber, stop func()) {
	cfg.ID, cfg.Logger = 1, slog.New(slog.DiscardHandler)
	s = New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	return s, func() {
		cancel()
		wg.Wait()
	}
}

// run runs a new scrubber for some time.
func (w *world) run(d time.Duration, nodeRate int64) *Scrubber {
	s, stop := start(Config{Disk: w, Shards: w, Queue: diskqueue.New(), NodeRate: nodeRate})
	time.Sleep(d)
	synctest.Wait()
	stop()
	return s
}

// TestFindings: what the shard is told after two passes.
func TestFindings(t *testing.T) {
	b := block(2)
	for _, c := range []struct {
		name           string
		change         func(*world)
		marked         bool
		reports, lists int
	}{
		{"an intact disk needs no list", func(*world) {}, false, 0, 0},
		{"a corrupt block is reported once", func(w *world) { w.intact[b] = false }, true, 1, 2},
		{"so is a missing one", func(w *world) { delete(w.intact, b) }, true, 1, 1},
		{"an intact block is reported while it is marked", func(w *world) { w.linked[b] = true }, true, 2, 0},
		{"a leaked block is not reported", func(w *world) { delete(w.linked, b); w.intact[b] = false }, false, 0, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(3)
			c.change(w)
			s := w.run(day+time.Hour, -1)
			// With no limit on the rate, a pass ends before its first comparison.
			if w.linked[b] != c.marked || len(w.reports) < c.reports || len(w.reports) > 2*c.reports ||
				w.lists < c.lists || w.lists > 2*c.lists || s.Stats().Passes != 2 || s.Stats().Bad > 1 {
				t.Errorf("%s: marked %t, %d reports, %d lists, %+v", c.name, w.linked[b], len(w.reports), w.lists, s.Stats())
			}
		})
	}
}

// TestLeakHidesNothingForEver: a leaked block makes the count fit though another one is missing.
func TestLeakHidesNothingForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		delete(w.intact, block(1))
		delete(w.linked, block(2))
		if w.run(fullEvery*day, 0); !w.linked[block(1)] {
			t.Error("the missing block was not found")
		}
	})
}

// TestDamagedList: a directory that can't be read does not stop the pass, and its bad blocks are found.
func TestDamagedList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		w.unlisted, w.intact[block(1)] = true, false
		delete(w.intact, block(2))
		s := w.run(time.Hour, 0)
		want := map[eggs.BlockID]bool{block(1): true, block(2): true, block(3): false}
		if !maps.Equal(w.linked, want) || s.Stats().Passes != 1 || s.Status().Error != "" {
			t.Errorf("marked %v, %+v, %v", w.linked, s.Stats(), s.Status())
		}
	})
}

// TestReportSurvivesOutages: the shard is down when the blocks are found, and this node when it is back.
func TestReportSurvivesOutages(t *testing.T) {
	for name, damage := range map[string]func(*world){
		"corrupt": func(w *world) { w.intact[block(1)] = false },
		"missing": func(w *world) { delete(w.intact, block(1)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(3)
			damage(w)
			w.down = true
			if st := w.run(time.Hour, 0).Status(); st.Error == "" || st.Overdue {
				t.Errorf("%s: while the shard is down: %v", name, st)
			}
			w.down = false
			if s := w.run(time.Hour, 0); !w.linked[block(1)] || s.Stats().Passes != 0 || s.Status().Error != "" {
				t.Errorf("%s: marked %t, %+v, %v", name, w.linked[block(1)], s.Stats(), s.Status())
			}
			w.down = true
			if st := w.run(2*day+time.Hour, 0).Status(); !st.Overdue {
				t.Errorf("%s: after the shard has failed for a day: %v", name, st)
			}
		})
	}
}

// TestSmallDiskRests: it is read once a day, however often its node restarts. A damaged state starts a pass.
func TestSmallDiskRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(10)
		for range 7 {
			w.run(10*time.Hour, 0)
		}
		if w.verified != 3*10 {
			t.Errorf("10 blocks were read %d times in 70 hours", w.verified)
		}
		w.saved[len(w.saved)/2] ^= 1
		if w.run(time.Hour, 0); w.verified != 4*10 {
			t.Errorf("%d reads after the state was damaged", w.verified)
		}
	})
}

// TestAgeAtExplicitRate: the disks share the node's rate, and the age is that of the block that comes next.
func TestAgeAtExplicitRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const blocks, rate = 100, 2 * 2 // a pass of one of two disks takes 607 days
		pass := blocks * mib / 2 * time.Second
		w := newWorld(blocks)
		if st := w.run(30*day, rate).Status(); st.Overdue || time.Duration(st.OldestNs) != 30*day || w.verified != 4 {
			t.Errorf("after 30 days: %v, %d blocks", st, w.verified)
		}
		st := w.run(pass+pass/2, rate).Status()
		if age := time.Duration(st.OldestNs); !st.Overdue || age < pass || age > pass+pass/20 {
			t.Errorf("the oldest check is %v old, and a pass takes %v", age, pass)
		}
	})
}

// TestClockWasAhead: times that a wrong clock has left in the state delay no pass.
func TestClockWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, st := newWorld(1), newState()
		st.Next = now() + eggs.Time(1000*day)
		w.saved, _ = st.encode()
		if w.run(time.Hour, 0); w.verified != 1 {
			t.Errorf("%d reads", w.verified)
		}
	})
}

// TestKnownLoss: the blocks of a loss that the disk knows of are marked at once, and not by the next pass. The loss is
// settled only when every shard has answered, and idle writers have certified their spans. A block that is certified
// later is marked then.
func TestKnownLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(4)
		s, stop := start(Config{Disk: w, Shards: w, Queue: diskqueue.New()})
		defer stop()
		after := func(d time.Duration, lost bool, marked ...eggs.BlockID) {
			t.Helper()
			time.Sleep(d)
			w.change(func() {
				got := maps.Clone(w.linked)
				maps.DeleteFunc(got, func(_ eggs.BlockID, marked bool) bool { return !marked })
				if w.lost != lost || !slices.Equal(slices.Sorted(maps.Keys(got)), marked) {
					t.Errorf("the loss is pending: %t; marked: %v", w.lost, got)
				}
			})
		}
		after(time.Hour, false)
		w.change(func() {
			delete(w.intact, block(1))
			delete(w.intact, block(2))
			delete(w.linked, block(2))
			w.writing, w.lost, w.down = []uint64{uint64(block(2))}, true, true
		})
		s.NoteLoss()
		after(2*time.Second, true)
		w.change(func() { w.down = false })
		after(5*time.Second, true, block(1))
		after(certifyTime, false, block(1))
		after(time.Hour, false, block(1))
		w.change(func() { w.writing, w.linked[block(2)] = nil, false })
		after(2*retryPause, false, block(1), block(2))
	})
}
