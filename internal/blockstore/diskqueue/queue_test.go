package diskqueue

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

const mib = 1 << 20

// took returns how long n requests of one class wait, one after the other.
func took(t *testing.T, q *Queue, p Priority, n int, cost Cost) time.Duration {
	begin := time.Now()
	for range n {
		require.NoError(t, q.Wait(t.Context(), p, cost))
	}
	return time.Since(begin)
}

// TestRates: a class gets its rate on an idle disk, and its share while a higher class never lets go, as a stalled
// client does. Lower classes take nothing from it.
func TestRates(t *testing.T) {
	for _, c := range []struct {
		name     string
		p        Priority
		busy     []Priority
		spinning bool
		want     time.Duration
	}{
		{"clients never wait", Client, []Priority{Repair, Scrub}, true, burst},
		{"repair on an idle disk", Repair, nil, false, 30 * time.Second},
		{"repair pays for seeks", Repair, nil, true, 120 * time.Second},
		{"repair behind a client", Repair, []Priority{Client}, false, 60 * time.Second},
		{"repair beside scrub", Repair, []Priority{Scrub}, false, 30 * time.Second},
		{"scrub behind a client", Scrub, []Priority{Client}, false, 40 * time.Second},
		{"scrub behind repair", Scrub, []Priority{Repair}, false, 40 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := New()
			q.SetRate(c.p, Rate{Bytes: mib, Spinning: c.spinning})
			for _, p := range c.busy {
				q.Begin(p)
			}
			if got := took(t, q, c.p, 30, CostOf(mib, mib)) + burst; (got - c.want).Abs() > time.Millisecond {
				t.Errorf("%s: %v, want %v", c.name, got, c.want)
			}
		})
	}
}

// TestWaitsForGap: a request that its rate allows begins when the clients' requests end.
func TestWaitsForGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		q.SetRate(Repair, Rate{Bytes: mib})
		q.Begin(Client)
		time.AfterFunc(13*time.Second, func() { q.End(Client) })
		if got := took(t, q, Repair, 1, Cost{Bytes: 10 * mib}); got != 13*time.Second {
			t.Errorf("admitted after %v", got)
		}
	})
}

// TestLimitAndCancel: the queue is bounded, and a request that gives up uses none of the rate.
func TestLimitAndCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		q.SetRate(Repair, Rate{Bytes: 1})
		ctx, cancel := context.WithCancel(t.Context())
		for range maxWaiting {
			go func() {
				if err := q.Wait(ctx, Repair, Cost{Bytes: mib}); !errors.Is(err, eggs.Canceled) {
					t.Errorf("a canceled request: %v", err)
				}
			}()
		}
		synctest.Wait()
		if err := q.Wait(ctx, Repair, Cost{}); !errors.Is(err, eggs.Busy) {
			t.Errorf("one more than the limit: %v", err)
		}
		cancel()
		synctest.Wait()
		if got := took(t, q, Repair, 1, Cost{Bytes: 1}); got > time.Second {
			t.Errorf("the next request waited %v", got)
		}
	})
}

// TestClientsAllocateNothing: the queue is on the path of every request.
func TestClientsAllocateNothing(t *testing.T) {
	q := New()
	if n := testing.AllocsPerRun(100, func() { q.Begin(Client); q.End(Client) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestRepairRateOfSmallClusters: also on busy disks, every node can rebuild 64 MiB/s of new blocks.
func TestRepairRateOfSmallClusters(t *testing.T) {
	for _, c := range []struct{ nodes, disks, d, survivors int }{{1, 3, 2, 2}, {3, 1, 2, 2}, {3, 4, 4, 11}} {
		need := float64(c.nodes*(c.d+1)*64*mib) / float64(c.survivors)
		if got := RepairRate(0, c.disks) * busyShare[Repair]; got < need {
			t.Errorf("%+v: %.0f bytes/s a disk, want %.0f", c, got, need)
		}
	}
	if RepairRate(-1, 3) != 0 || RepairRate(1<<30, 36) < 11<<30/36 {
		t.Error("a higher rate of the node is held back by its disks")
	}
}

// On a disk that is slower than its rate, repair waits in the queue, where it holds no request slot.
func TestSweepsHoldUpAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		var admitted atomic.Int32
		var all sync.WaitGroup
		q.SetRate(Repair, Rate{Bytes: 1})
		for range 50 {
			all.Go(func() {
				err := q.Wait(t.Context(), Repair, Cost{Bytes: 1})
				if n := admitted.Add(1); err != nil || n > maxSweeps+1 {
					t.Errorf("%d requests are admitted: %v", n, err)
				}
				release, _ := q.Sweep(t.Context(), Repair)
				time.Sleep(time.Minute)
				admitted.Add(-1)
				release()
			})
		}
		all.Wait()
	})
}
