package cdc

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/seed"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// withShards runs f on simulated time with the real shards, whose epochs the model does not have.
func withShards(t *testing.T, f func(w *testCluster, shards *realShards)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		f(w, w.shardSet.(*realShards))
	})
}

func (w *testCluster) catalog() *wire.SnapshotCatalog { return w.group.at().machine.Catalog() }

// awaitPinned waits until all shards pin exactly these epochs.
func (w *testCluster) awaitPinned(want ...uint64) {
	w.t.Helper()
	for range 100 {
		n := 0
		synctest.Wait()
		w.shardSet.(*realShards).each(func(x *realShard) {
			if _, pinned := raftshard.Epochs(x.state); slices.Equal(pinned, want) {
				n++
			}
		})
		if n == eggs.Shards {
			return
		}
		time.Sleep(retryRest)
	}
	w.t.Fatalf("the shards do not pin exactly %v", want)
}

// hadAt reports whether a name existed at an epoch.
func (s *realShards) hadAt(dir uint64, name string, epoch uint64) bool {
	return s.query(&wire.ShardQuery{
		Shard: uint32(eggs.InodeID(dir).Shard()),
		Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: dir, Name: name, Epoch: epoch}},
	}).GetLookup() != nil
}

// beforeStart calls f before the first START reaches a directory's shard, when it has reached all others.
func (w *testCluster) beforeStart(dir uint64, f func()) {
	var once sync.Once
	w.inject(fault{"", func(w *testCluster, _ int) {
		w.before = func(_ int, r *wire.ShardRequest) error {
			if r.Epoch.GetKind() == wire.EpochStep_START && r.Shard == uint32(eggs.InodeID(dir).Shard()) {
				once.Do(func() {
					time.Sleep(tick)
					f()
				})
			}
			return nil
		}
	}}, 0)
}

// TestCrashOfSnapshot: whichever step or entry of an epoch is lost, or is the last of its leader, a request creates one
// snapshot, and the shards pin nothing else. Late steps change nothing.
func TestCrashOfSnapshot(t *testing.T) {
	type crash struct {
		fault
		step int
	}
	loseEntry := fault{"the leader falls after entry", func(w *testCluster, step int) {
		w.group.lose = func() error {
			if step--; step != 0 {
				return nil
			}
			go w.group.lead(1)
			return errLost
		}
	}}
	all := []crash{{loseEntry, 2}, {faults[2], eggs.Shards + 9}, {loseEntry, 1}}
	for _, f := range faults[1:7] {
		for phase := range 3 {
			all = append(all, crash{f, phase*eggs.Shards + 1}, crash{f, (phase + 1) * eggs.Shards})
		}
	}
	for _, c := range all[:seed.Sample(t, 2, len(all))] {
		t.Run(fmt.Sprint(c.name, " ", c.step), func(t *testing.T) {
			withShards(t, func(w *testCluster, _ *realShards) {
				w.inject(c.fault, c.step)
				s := w.want(w.do(makeSnapshot(root, "s")), eggs.Other).Snapshot
				w.awaitPinned(s.Epoch)
				w.checkInvariants()
				if w.awaitPinned(s.Epoch); len(w.catalog().Snapshots) != 1 {
					t.Errorf("the catalog is %v", w.catalog())
				}
			})
		})
	}
}

// TestEpochIsOneInstant: a program writes data in a shard whose hold has ended, and then a commit record in one whose
// epoch has not started. No snapshot may have the record without the data.
func TestEpochIsOneInstant(t *testing.T) {
	withShards(t, func(w *testCluster, shards *realShards) {
		late := root
		for i := 0; eggs.InodeID(late).Shard() == eggs.Root.Shard(); i++ {
			late = w.mkdir(root, fmt.Sprint(i))
		}
		w.beforeStart(late, func() {
			shards.deliver(&wire.ShardRequest{
				Shard: uint32(eggs.Root.Shard()), Epoch: &wire.EpochStep{Kind: wire.EpochStep_CONFIRM},
			})
			w.file(root, "data")
			w.file(late, "record")
		})
		s := w.want(w.do(makeSnapshot(root, "s")), eggs.Other).Snapshot
		if !shards.hadAt(late, "record", s.Epoch) || !shards.hadAt(root, "data", s.Epoch) {
			t.Errorf("epoch %d lacks a file", s.Epoch)
		}
	})
}

// TestRequestsDuringEpoch: a transaction waits for the epoch, instead of making it fail. Requests that arrive meanwhile
// share the next epoch, and a repeated one gets its first answer.
func TestRequestsDuringEpoch(t *testing.T) {
	withShards(t, func(w *testCluster, shards *realShards) {
		var made, a, b <-chan *wire.CdcReply
		w.beforeStart(root, func() {
			made, a, b = w.ask(mkdir(root, "d")), w.ask(makeSnapshot(root, "a")), w.ask(makeSnapshot(root, "b"))
			time.Sleep(tick)
		})
		r := w.number(makeSnapshot(root, "s"))
		first := w.want(w.until(r), eggs.Other).Snapshot
		if again := w.until(r); first.Epoch != 1 || again.Snapshot.GetEpoch() != 1 || shards.hadAt(root, "d", 1) {
			t.Errorf("the request got %v, and its repetition %v", first, again)
		}
		w.want(<-made, eggs.Other)
		if a, b := (<-a).Snapshot, (<-b).Snapshot; a.GetEpoch() == 0 || a.Epoch != b.GetEpoch() {
			t.Errorf("got %v and %v", a, b)
		}
	})
}

// TestSnapshotterKeepsTime: the leader expires snapshots and runs schedules without a request, and has the shards
// release the epochs.
func TestSnapshotterKeepsTime(t *testing.T) {
	withShards(t, func(w *testCluster, _ *realShards) {
		w.want(w.do(expiring(root, "s", time.Minute)), eggs.Other)
		w.want(w.do(scheduleSnapshots(root, every("hourly", 1))), eggs.Other)
		time.Sleep(time.Hour + time.Minute)
		if w.awaitPinned(3); snapshotNames(w.catalog()) != "hourly-20000101-0100" {
			t.Errorf("the catalog is %v", w.catalog())
		}
	})
}

// TestDeleteVersionOfSnapshot: the leader decides whether a snapshot retains a version, whatever clearance the client
// sends. A snapshot of another directory does not prevent the deletion.
func TestDeleteVersionOfSnapshot(t *testing.T) {
	withShards(t, func(w *testCluster, shards *realShards) {
		leader := w.group.at().cdc
		leader.policies = func(context.Context, eggs.InodeID) (p eggs.Policies, _ error) {
			p.Versions.Deletable = true
			return p, nil
		}
		leader.query = func(_ context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
			answer := shards.query(q)
			return answer, answer.Error.AsError()
		}
		inside, outside := w.mkdir(root, "inside"), w.mkdir(root, "outside")
		deletion := func(dir uint64) *wire.CdcRequest {
			w.file(dir, "f")
			target, at := w.contents().lookup(dir, "f")
			return &wire.CdcRequest{Op: &wire.CdcRequest_DeleteVersion{DeleteVersion: &wire.DeleteVersion{
				Dir: dir, Name: "f", Edge: &wire.EdgeRef{Time: at, Target: target, Owned: true},
			}}}
		}
		retained, free := deletion(w.mkdir(inside, "sub")), deletion(outside)
		retained.GetDeleteVersion().Clearance = &wire.Clearance{Epoch: 1 << 40}
		w.want(w.do(makeSnapshot(inside, "s")), eggs.Other)
		if _, err := w.try(w.number(retained)); eggs.KindOf(err) != eggs.Permission {
			t.Fatalf("the deletion of a retained version: %v", err)
		}
		w.want(w.do(free), eggs.Other)
		w.want(w.do(removeSnapshot(inside, "s")), eggs.Other)
		w.want(w.do(retained), eggs.Other)
	})
}
