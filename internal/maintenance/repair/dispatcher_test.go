package repair_test

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/client/blocks"
	"eggsfs/wire"
)

// A small simulation: its first node has lost its disks.
const smallNodes, smallDisks = 20, 2

// simulate calls f with a small simulation that has one leader.
func simulate(t *testing.T, setup func(i int, c *nodeConfig), f func(*testing.T, *simulation)) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, smallNodes, smallDisks, 1, setup)
		s.exclude(2 * smallDisks)
		f(t, s)
	})
}

// addFiles makes n files of one span with blocks on the disks.
func (s *simulation) addFiles(n int, on ...uint64) {
	for range n {
		s.addFile(0, 1, 2*smallDisks, on...)
	}
}

// TestFaultyWorker: a worker that does not do its share delays only that, and others do it in the end.
func TestFaultyWorker(t *testing.T) {
	const faulty, slots = 7, 4 + smallDisks
	for name, fault := range map[string]func(context.Context) error{
		"stalled":  func(context.Context) error { return nil },
		"killed":   func(context.Context) error { return eggs.E("test", eggs.Unavailable, "") },
		"busy":     func(context.Context) error { return eggs.E("test", eggs.Busy, "") },
		"refusing": func(context.Context) error { return eggs.E("test", eggs.Permission, "") },
	} {
		t.Run(name, func(t *testing.T) {
			setup := func(i int, c *nodeConfig) {
				if i+1 == faulty {
					c.client = stalledReads{c.client}
				}
			}
			simulate(t, setup, func(t *testing.T, s *simulation) {
				s.intercept = func(ctx context.Context, node eggs.NodeID) error {
					if node != faulty {
						return nil
					}
					return fault(ctx)
				}
				s.addFiles(200, 1)
				s.retire(1)
				s.start()
				time.Sleep(12 * time.Second)
				left, st := s.remaining(), s.leaders[0].stats()
				if left > slots || (left > 0) != (name == "stalled") || st.Queued != left {
					t.Errorf("%d spans are left, and %d files queued", left, st.Queued)
				}
				s.finish()
				if st := s.leaders[0].stats(); st != (processStats{}) {
					t.Errorf("the leader has %+v", st)
				}
			})
		})
	}
}

// stalledReads makes no progress with any block.
type stalledReads struct{ blocks.Operator }

func (stalledReads) RecoverBlocks(ctx context.Context, _ *client.BlockSpan, _ []int) (*blocks.Recovered, error) {
	<-ctx.Done()
	return nil, eggs.E("test", eggs.Timeout, "")
}

// TestNoWorker: if all workers fail, the leader counts that and says so. It tries again later.
func TestNoWorker(t *testing.T) {
	events := make(chan string, 10)
	setup := func(_ int, c *nodeConfig) { c.scheduler.Event = func(_, text string) { events <- text } }
	simulate(t, setup, func(t *testing.T, s *simulation) {
		back := time.Now().Add(10 * time.Second)
		s.intercept = func(context.Context, eggs.NodeID) error {
			if time.Now().Before(back) {
				return eggs.E("test", eggs.NotExist, "") // it must not be taken for the file's
			}
			return nil
		}
		s.addFiles(3, 1)
		s.retire(1)
		s.start()
		s.finish()
		if st := s.leaders[0].stats(); st.Failed != 3 || len(events) == 0 {
			t.Fatalf("%+v, %d events", st, len(events))
		}
		for <-events; len(events) > 0; { // the failure is reported once
			if text := <-events; !strings.HasPrefix(text, "repair has caught up") {
				t.Errorf("a further event: %s", text)
			}
		}
	})
}

// TestMostDamagedFirst: spans are repaired in the order of their damage, whichever files and shards have them.
func TestMostDamagedFirst(t *testing.T) {
	setup := func(_ int, c *nodeConfig) { c.local, c.scheduler.Parallel = true, 1 }
	simulate(t, setup, func(t *testing.T, s *simulation) {
		for i := range 16 {
			s.addFile(eggs.ShardID(i%3), 2, 2*smallDisks, []uint64{1, 2, 3, 4}[:1+i%4]...)
		}
		s.retire(1, 2, 3, 4)
		s.start()
		s.finish()
		if !slices.IsSortedFunc(s.swapped, func(a, b *simSpan) int { return cmp.Compare(b.dead, a.dead) }) {
			t.Error("a span was repaired before a more damaged one")
		}
	})
}

// TestHugeFile: the spans of one file keep all nodes busy.
func TestHugeFile(t *testing.T) {
	simulate(t, nil, func(t *testing.T, s *simulation) {
		s.addFile(0, 250, 2*smallDisks, 1)
		s.retire(1)
		s.start()
		took := s.finish()
		if one := 2*commitLatency + diskqueue.TransferTime(blockSize); took > 250*one/2 {
			t.Errorf("250 spans took %v", took)
		}
		for i, n := range s.nodes[2:] {
			if n.stats().Spans == 0 {
				t.Errorf("node %d did nothing", i+3)
			}
		}
	})
}

// TestFactsChange: a round keeps its place when the facts change. The spans that a further lost disk endangers overtake
// the others, also in the middle of a file.
func TestFactsChange(t *testing.T) {
	setup := func(_ int, c *nodeConfig) { c.local, c.worker.Rate = true, 10*blockSize }
	simulate(t, setup, func(t *testing.T, s *simulation) {
		s.addFile(0, 100, 2*smallDisks, 1)
		s.addFiles(50, 1)
		s.addFiles(1, 1, 2)
		s.retire(1)
		s.start()
		for range 4 {
			time.Sleep(time.Second)
			s.change()
		}
		s.mu.Lock()
		before, listed := len(s.swapped), s.listed
		s.mu.Unlock()
		if queued := s.leaders[0].stats().Queued; listed > 52+before+10 || queued < 52-before || queued > 52 {
			t.Errorf("%d listings, %d files queued", listed, queued)
		}
		s.retire(2)
		s.finish()
		// The change is seen within 2 s, which are 20 spans, and 4 more are in progress.
		if at := slices.IndexFunc(s.swapped, func(x *simSpan) bool { return x.dead == 2 }); at < 0 || at > before+30 {
			t.Errorf("the endangered span was number %d, and %d were done when its disk was lost", at, before)
		}
		// After each loss, a file is listed to find its remaining parity, and by the pass that then has work.
		if s.listed > 4*52 {
			t.Errorf("%d listings of 52 files", s.listed)
		}
	})
}

// TestRetryDuringDrain: a dead block whose repair fails once does not wait until a long drain is over.
func TestRetryDuringDrain(t *testing.T) {
	const retired, draining = 1, 2
	for name, x := range map[string]struct {
		hit  func(*wire.ShardQuery) bool
		kind eggs.Kind
	}{
		"the index fails":      {func(q *wire.ShardQuery) bool { return q.GetFilesOnDisk() != nil }, eggs.Timeout},
		"the listing fails":    {func(q *wire.ShardQuery) bool { return q.GetGetSpans() != nil }, eggs.Timeout},
		"the file is unclosed": {func(q *wire.ShardQuery) bool { return q.GetGetSpans() != nil }, eggs.Permission},
	} {
		t.Run(name, func(t *testing.T) {
			setup := func(_ int, c *nodeConfig) {
				back := time.Now().Add(20 * time.Second)
				c.local, c.worker.Rate = true, blockSize/10
				c.client = failingQueries{c.client, func(q *wire.ShardQuery) error {
					if q.Shard == 1 && x.hit(q) && time.Now().Before(back) {
						return eggs.E("test", x.kind, "")
					}
					return nil
				}}
			}
			simulate(t, setup, func(t *testing.T, s *simulation) {
				s.addFile(1, 1, 2*smallDisks, retired)
				s.addFiles(30, draining)
				s.change(&wire.DiskFact{Id: retired, Retired: true}, &wire.DiskFact{Id: draining, Draining: true})
				var dead *simSpan
				for _, spans := range s.files {
					if slices.Contains(spans[0].disks[:], retired) {
						dead = spans[0]
					}
				}
				s.start()
				s.finish()
				// It is tried after 15 s and after 45 s, when 5 spans are done and 4 are in progress.
				if at := slices.Index(s.swapped, dead); at > 15 {
					t.Errorf("the span with a dead block was number %d of %d", at, len(s.swapped))
				}
			})
		})
	}
}

// failingQueries answers queries with the error of fail, if there is one.
type failingQueries struct {
	blocks.Operator
	fail func(*wire.ShardQuery) error
}

func (c failingQueries) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if err := c.fail(q); err != nil {
		return nil, err
	}
	return c.Operator.Query(ctx, q)
}

// TestExplicitRate: a node's rate limits what it does as a worker, and what it hands out as a leader.
func TestExplicitRate(t *testing.T) {
	for name, x := range map[string]struct {
		limited func(node int) bool
		rate    int64
		least   time.Duration
	}{
		// Some node writes three blocks, the first of them at once.
		"workers": {func(i int) bool { return i < smallNodes }, blockSize / 30, time.Minute},
		"leader":  {func(i int) bool { return i == smallNodes }, 2 * blockSize, 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			setup := func(i int, c *nodeConfig) {
				if x.limited(i) {
					c.worker.Rate = x.rate
				}
			}
			simulate(t, setup, func(t *testing.T, s *simulation) {
				s.addFiles(41, 1)
				s.retire(1)
				s.start()
				if took := s.finish(); took < x.least || took > 2*x.least || s.leaders[0].stats().Failed != 0 {
					t.Errorf("it took %v; the leader has %+v", took, s.leaders[0].stats())
				}
			})
		})
	}
}

// TestWorkerMemory: however many leaders send work, a worker holds no more spans than fit into its memory.
func TestWorkerMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const leaders = 4
		s := newSimulation(t, smallNodes, smallDisks, leaders, nil)
		s.exclude(1)
		for i := range 300 {
			s.addFile(eggs.ShardID(i%leaders), 1, 1, 1)
		}
		s.retire(1)
		s.start()
		s.finish()
		most := slices.MaxFunc(s.nodes, func(a, b *simNode) int { return a.mostWork - b.mostWork }).mostWork
		if most != 192<<20/((dataBlocks+1)*blockSize) {
			t.Errorf("a worker held %d spans", most)
		}
	})
}
