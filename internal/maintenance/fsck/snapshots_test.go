package fsck_test

import (
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// TestSnapshots: what snapshots retain is no fault, and survives a restore. Then each disagreement between groups is
// planted.
func TestSnapshots(t *testing.T) {
	w := start(t)
	w.must(w.c.SetPolicy(w.ctx, eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	data := w.mkdir(eggs.Root, "data")
	sub := w.mkdir(data, "sub")
	file := w.file(sub, "f", 60_000)
	s, err := w.c.MakeSnapshot(w.ctx, data, "s", client.SnapshotOptions{})
	w.must(err)
	w.file(sub, "f", 10) // it leaves a hidden marker
	w.must(w.c.Unlink(w.ctx, sub, "f", 0))
	w.must(w.c.Rmdir(w.ctx, data, "sub"))
	w.must(w.c.Rmdir(w.ctx, eggs.Root, "data"))
	w.collect()
	if seed.Sample(t, false, true) {
		w.restored(w.backup())
	}
	if e, err := w.c.InSnapshot(s).Lookup(w.ctx, sub, "f"); err != nil || e.Target != file {
		t.Fatalf("the snapshot has %v, %v", e, err)
	}
	w.checkContent(file, 60_000)
	empty := w.mkdir(eggs.Root, "empty")
	later, err := w.c.MakeSnapshot(w.ctx, empty, "later", client.SnapshotOptions{})
	w.must(err)
	w.must(w.c.Rmdir(w.ctx, eggs.Root, "empty"))
	if r := w.check(false); r.Found() > 0 {
		t.Fatalf("an intact cluster has the faults %v", faults(r))
	}

	_, err = w.c.Shard(w.ctx, empty.Shard(), &wire.Verb{Verb: &wire.Verb_RemoveDirectory{
		RemoveDirectory: &wire.RemoveDirectory{Dir: uint64(empty), Clearance: &wire.Clearance{Epoch: later.Epoch}},
	}})
	w.must(err)
	_, err = w.c.Fenced().Do(w.ctx, &wire.ShardRequest{Shard: 7, Epoch: &wire.EpochStep{
		Kind: wire.EpochStep_UNPIN, Epoch: later.Epoch + 1, Pinned: []uint64{later.Epoch},
	}})
	w.must(err)
	var got []string
	for _, f := range w.check(false).Faults {
		got = append(got, f.What)
	}
	if slices.Sort(got); !slices.Equal(got, []string{
		"epochs of snapshots that a shard lacks", "epochs that the coordinator has not opened",
		"snapshots without their directory",
	}) {
		t.Errorf("got %q", got)
	}
}
