package cdc

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// mkdirBeside makes a directory in the shard of its parent.
func (w *testCluster) mkdirBeside(dir uint64, name string) uint64 {
	r := mkdir(dir, name)
	r.GetMkdir().Near = dir
	return w.want(w.do(r), eggs.Other).Id
}

// rmdirInShard removes a directory without the coordinator.
func (w *testCluster) rmdirInShard(dir uint64, name string) {
	w.t.Helper()
	if _, err := w.shardSet.(*realShards).change(dir, &wire.Verb{Verb: &wire.Verb_Unlink{
		Unlink: &wire.Unlink{Dir: dir, Name: name, Target: w.lookup(dir, name), Directory: true},
	}}); err != nil {
		w.t.Fatalf("rmdir %x/%s: %v", dir, name, err)
	}
}

func forgetRemoved(dir uint64) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_ForgetRemoved{ForgetRemoved: &wire.ForgetRemoved{Dir: dir}}}
}

// TestForgetRemoved: whatever happens to its step, the transaction leaves the parent map equal to the owners.
func TestForgetRemoved(t *testing.T) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			withShards(t, func(w *testCluster, _ *realShards) {
				outer := w.mkdirBeside(root, "outer")
				w.mkdirBeside(outer, "inner")
				w.mkdirBeside(root, "stays")
				w.rmdirInShard(outer, "inner")
				w.want(w.do(mkdir(w.mkdirBeside(outer, "other"), "x")), eggs.Other)
				w.quiesce()
				w.inject(f, 1)
				w.want(w.do(forgetRemoved(outer)), eggs.Other)
				w.checkInvariants()
			})
		})
	}
}

// TestUnforgottenDirectory: it takes no new entry, and can be restored anywhere but below itself.
func TestUnforgottenDirectory(t *testing.T) {
	withShards(t, func(w *testCluster, _ *realShards) {
		dir, other := w.mkdirBeside(root, "dir"), w.mkdir(root, "other")
		inner := w.mkdirBeside(dir, "inner")
		w.rmdirInShard(dir, "inner")
		w.rmdirInShard(root, "dir")
		w.want(w.do(mkdir(dir, "new")), eggs.ReadOnly) // which a client reports as NotExist
		w.want(w.do(move(other, root, "other", dir, "other")), eggs.ReadOnly)
		w.want(w.do(move(dir, root, "dir", other, "dir")), eggs.NotExist)
		w.want(w.do(resurrect(dir, inner, "back")), eggs.Loop)
		w.want(w.do(resurrect(dir, root, "other")), eggs.Exist)
		w.want(w.do(resurrect(dir, other, "back")), eggs.Other)
		w.want(w.do(resurrect(dir, root, "again")), eggs.Conflict)
		w.quiesce()
		if n := len(w.want(w.do(forgetRemoved(dir)), eggs.Other).Forgotten.Dirs); n != 1 {
			t.Errorf("%d directories were forgotten", n)
		}
		w.checkInvariants()
	})
}

// TestForgetAgainstResurrect: a restored directory stays in the parent map, whichever transaction begins first.
func TestForgetAgainstResurrect(t *testing.T) {
	for first := range 2 {
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			withShards(t, func(w *testCluster, _ *realShards) {
				listed, dir := w.mkdirBeside(root, "listed"), w.mkdirBeside(root, "dir")
				w.rmdirInShard(root, "listed")
				w.rmdirInShard(root, "dir")
				w.quiesce()
				w.inject(fault{"", func(w *testCluster, _ int) {
					w.after = func(int, *wire.ShardRequest) error {
						time.Sleep(time.Second)
						return nil
					}
				}}, 0)
				requests := []*wire.CdcRequest{forgetRemoved(listed), resurrect(dir, root, "back")}
				var both sync.WaitGroup
				for i := range requests {
					both.Go(func() { w.do(requests[(first+i)%2]) })
					time.Sleep(100 * tick)
				}
				both.Wait()
				w.quiesce()
				w.want(w.do(forgetRemoved(listed)), eggs.Other)
				w.want(w.do(mkdir(dir, "new")), eggs.Other)
				w.checkInvariants()
			})
		})
	}
}

// TestSnapshotsOfUnforgottenDirectory: it gets none, and its schedule prunes none.
func TestSnapshotsOfUnforgottenDirectory(t *testing.T) {
	withShards(t, func(w *testCluster, shards *realShards) {
		synctest.Wait()
		w.group.at().cdc.query = func(_ context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
			answer := shards.query(q)
			return answer, answer.Error.AsError()
		}
		dir, gone := w.mkdirBeside(root, "dir"), w.mkdirBeside(root, "gone")
		w.rmdirInShard(root, "gone")
		w.want(w.do(makeSnapshot(gone, "late")), eggs.NotExist)
		w.want(w.do(scheduleSnapshots(dir, every("hourly", 1))), eggs.Other)
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(2*time.Hour - time.Second)))
		kept := w.catalog().Snapshots
		shards.at(eggs.Root.Shard()).session = 0 // it has expired
		w.rmdirInShard(root, "dir")
		time.Sleep(2 * time.Second)
		if now := w.catalog().Snapshots; len(kept) != 1 || len(now) != 1 || now[0].Name != kept[0].Name {
			t.Errorf("the snapshots were %v, and are %v", kept, now)
		}
	})
}

// TestResurrectBeforeRmdir: the resurrect of a live directory fails, also if a later transaction removes that before
// its first step. The parent map would drop the restored directory.
func TestResurrectBeforeRmdir(t *testing.T) {
	withShards(t, func(w *testCluster, _ *realShards) {
		dir := w.mkdir(root, "dir")
		w.quiesce()
		w.inject(fault{"", func(w *testCluster, _ int) {
			w.before = func(_ int, r *wire.ShardRequest) error {
				isLock := len(r.Verbs) > 0 && r.Verbs[0].GetLockDirectory() != nil
				if isLock && w.lookup(root, "dir") != 0 {
					return errLost
				}
				return nil
			}
		}}, 0)
		var reply *wire.CdcReply
		var restore sync.WaitGroup
		restore.Go(func() { reply = w.do(resurrect(dir, root, "back")) })
		time.Sleep(100 * tick)
		w.want(w.do(rmdir(root, "dir", 0)), eggs.Other)
		restore.Wait()
		w.want(reply, eggs.Conflict)
		w.checkInvariants()
	})
}
