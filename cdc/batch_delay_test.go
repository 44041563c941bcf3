package cdc

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// stepsTake makes every batch of steps take so long.
func stepsTake(w *testCluster, d time.Duration) {
	w.before = func(int, *wire.ShardRequest) error {
		time.Sleep(d)
		return nil
	}
}

// TestSingleCallerIsNotDelayed: a single caller's mkdir takes as long as its two steps.
func TestSingleCallerIsNotDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newNamespace())
		stepsTake(w, time.Millisecond)
		for i := range 5 {
			began := time.Now()
			w.mkdir(root, fmt.Sprint(i))
			if took := time.Since(began); took != 2*time.Millisecond {
				t.Errorf("mkdir %d took %v", i, took)
			}
		}
		w.checkInvariants()
	})
}

// TestFewCallersShareCommits: a few callers, each of which sends its next request soon after its answer, begin in one
// entry each time, and the parent's shard makes their names in one entry, though no two shards answer at the same time.
func TestFewCallersShareCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers, rounds = 16, 20
		w := newWorld(t, newNamespace())
		var batches, names atomic.Int64
		w.before = func(_ int, r *wire.ShardRequest) error {
			batches.Add(1)
			if stepsOf(r)[0].Verbs[0].GetCreateEdge() != nil {
				names.Add(1)
			}
			time.Sleep(time.Millisecond + time.Duration(r.Shard%8)*50*time.Microsecond)
			return nil
		}
		entries := w.group.index
		var work sync.WaitGroup
		for i := range callers {
			work.Go(func() {
				for k := range rounds {
					w.mkdir(root, fmt.Sprint(i, "-", k))
					time.Sleep(time.Duration(i) * 20 * time.Microsecond) // the round trip to the client
				}
			})
		}
		work.Wait()
		entries = w.group.index - entries
		t.Logf("%d mkdirs: %d entries, %d batches, %d of them with names", callers*rounds, entries, batches.Load(),
			names.Load())
		if entries > 2*rounds || batches.Load() > 6*rounds || 4*names.Load() > 5*int64(entries) {
			t.Error("they did not share their commits")
		}
		w.checkInvariants()
	})
}

// TestSlowTransactionDelaysOthersBriefly: one that hangs delays others by no more than its batch holds up the next one
// for the same shard.
func TestSlowTransactionDelaysOthersBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newNamespace())
		d := w.mkdir(root, "d")
		h := blockSteps(w, edgeNamed("slow"))
		slow := w.ask(mkdir(d, "slow"))
		for i := range 3 {
			began := time.Now()
			w.want(w.do(mkdir(root, fmt.Sprint(i))), eggs.Other)
			if took := time.Since(began); took > nextBatchAfter+expectedDelay {
				t.Errorf("a mkdir took %v beside one that hangs", took)
			}
		}
		if answered(slow) {
			t.Error("it did not hang")
		}
		h.release()
		w.want(<-slow, eggs.Other)
		w.checkInvariants()
	})
}

// TestDelayHasAnEnd: a single request does not wait for as long as others are answered all the time.
func TestDelayHasAnEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d batchDelay
		began := time.Now()
		two := make([]applied, 2)
		for i := range two {
			two[i].txn = newTransaction(uint64(i), &wire.CdcTransaction{})
			two[i].txn.decide(&wire.CdcReply{})
		}
		d.noteBegun(two, began)
		for since := time.Now(); time.Since(since) < time.Second; time.Sleep(expectedDelay / 2) {
			d.noteAnswer() // of a transaction that began earlier
			if d.forRequests(1, 0, since) <= 0 {
				return
			}
		}
		t.Error("it waits for a second")
	})
}

// TestExpectedItemsShareABatch: a batch once left between the end of an item's announcement and the item itself.
func TestExpectedItemsShareABatch(t *testing.T) {
	for range 2000 {
		var b batcher[int, int]
		b.setDelay(func(n, expected int, _ time.Time) time.Duration {
			if n+expected != 2 {
				t.Errorf("%d wait and %d are expected, of 2", n, expected)
			}
			return time.Duration(expected) * time.Minute
		})
		b.expect()
		b.expect()
		var batches atomic.Int32
		var work sync.WaitGroup
		for i := range 2 {
			work.Go(func() {
				_, _ = b.submit(i, true, 2, func(batch []int) ([]int, error) {
					batches.Add(1)
					return batch, nil
				})
			})
		}
		if work.Wait(); batches.Load() != 1 {
			t.Fatalf("two expected items were sent in %d batches", batches.Load())
		}
	}
}
