package repair_test

import (
	"context"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// leaderOf returns a scheduler that sends all work to one worker.
func leaderOf(t *testing.T, c client.Operator, worker *repair.Worker) *repair.Scheduler {
	send := func(ctx context.Context, _ eggs.NodeID, r *wire.ReplaceBlocks) (*wire.ReplaceBlocksReply, error) {
		return worker.Serve(ctx, r)
	}
	dispatcher := repair.NewDispatcher(repair.NewWorker(c, repair.WorkerConfig{}), send, seed.Get(t))
	return repair.NewScheduler(c, repair.AllShards{}, dispatcher, repair.SchedulerConfig{Seed: seed.Get(t)})
}

// spareDisks returns the disks without a block of the span.
func spareDisks(w *memcluster.World, s *client.BlockSpan) (spare []*memcluster.Disk) {
	for _, d := range w.Disks() {
		if !slices.ContainsFunc(s.Blocks, func(b *wire.Certificate) bool { return b.Disk == uint64(d.ID) }) {
			spare = append(spare, d)
		}
	}
	return spare
}

// TestServe: a worker puts a block on the disk that is named, in two commits. A request that is repeated or makes no
// sense changes nothing. Only a repair takes another disk if that one fails.
func TestServe(t *testing.T) {
	w, c := newLargeWorld(t)
	id, data := putBytes(t, c, "f", 60_000)
	worker := newWorker(c)
	request := func(to *memcluster.Disk) *wire.ReplaceBlocks {
		return &wire.ReplaceBlocks{
			File: uint64(id), Old: spansOf(t, c, id)[0].BlockIDs(), Positions: []uint32{1}, Disks: []uint64{uint64(to.ID)},
		}
	}
	serve := func(r *wire.ReplaceBlocks) error {
		reply, err := worker.Serve(bg, r)
		require.NoError(t, err)
		return reply.Error.AsError()
	}
	spare := spareDisks(w, spansOf(t, c, id)[0])
	first, commits := request(spare[0]), w.Count(wire.MethodShard)
	require.NoError(t, serve(first))
	if n := w.Count(wire.MethodShard) - commits; n != 2 || spansOf(t, c, id)[0].Blocks[1].Disk != uint64(spare[0].ID) {
		t.Errorf("after %d commits the span has %v", n, spansOf(t, c, id)[0].Blocks)
	}
	commits = w.Count(wire.MethodShard)
	if err := serve(first); eggs.KindOf(err) != eggs.Conflict {
		t.Errorf("a repeated request: %v", err)
	}
	for _, at := range [][]uint32{nil, {6}, {1, 2}} {
		r := request(spare[1])
		if r.Positions = at; eggs.KindOf(serve(r)) != eggs.Invalid {
			t.Errorf("positions %v are not refused", at)
		}
	}
	if n := w.Count(wire.MethodShard) - commits; n != 0 {
		t.Errorf("refused requests took %d commits", n)
	}

	spare[1].Fail(eggs.E("test", eggs.BadDisk, ""))
	r := request(spare[1])
	if err := serve(r); eggs.KindOf(err) != eggs.BadDisk {
		t.Errorf("a move to a disk that fails: %v", err)
	}
	r.Repair = true
	require.NoError(t, serve(r))
	if st := worker.Stats(); st.Blocks != 2 || st.Rebuilt != 0 {
		t.Errorf("%+v", st)
	}
	reads(t, c, id, data)
	memcluster.Check(t, c)
}

// TestWorkerMeetsDamage: the leader learns of the bad blocks that a worker meets, and of spans that it can't read.
func TestWorkerMeetsDamage(t *testing.T) {
	w, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "f", 60_000) // 4+2
	worker := newWorker(c)
	leader := leaderOf(t, c, worker)
	s := spansOf(t, c, id)[0]
	w.Disk(eggs.DiskID(s.Blocks[0].Disk)).Lose()
	w.Disk(eggs.DiskID(s.Blocks[1].Disk)).Lose()
	require.NoError(t, leader.Move(bg, s, 0, spareDisks(w, s)[0].ID))
	if n := leader.Unverified(); n != 1 {
		t.Errorf("%d blocks were reported", n)
	}

	s = spansOf(t, c, id)[0]
	w.Disk(eggs.DiskID(s.Blocks[2].Disk)).Lose()
	w.Disk(eggs.DiskID(s.Blocks[3].Disk)).Lose()
	if err := leader.Move(bg, s, 2, spareDisks(w, s)[0].ID); eggs.KindOf(err) != eggs.IO {
		t.Errorf("a move in a lost span: %v", err)
	}
	if got := rootSafety(w); got.Lost.GetFiles() != 1 || worker.Stats().Lost != 1 {
		t.Errorf("the shard counts %v, the worker %+v", got, worker.Stats())
	}
}

// TestMigrateMarkedSpan: a scheduler that does not read the index of damaged files, as that of `eggs migrate`, also
// moves the blocks of a span that has a damaged one.
func TestMigrateMarkedSpan(t *testing.T) {
	for _, state := range []string{"draining", "retired"} {
		t.Run(state, func(t *testing.T) {
			w, c := newLargeWorld(t)
			id, data := putBytes(t, c, "f", 60_000)
			blocks := spansOf(t, c, id)[0].Blocks
			w.Disk(eggs.DiskID(blocks[0].Disk)).Corrupt(false)
			_, err := c.Shard(bg, id.Shard(), &wire.Verb{Verb: &wire.Verb_MarkDamaged{
				MarkDamaged: &wire.MarkDamaged{File: uint64(id), Damaged: []uint64{blocks[0].Block}},
			}})
			require.NoError(t, err)
			leaving := eggs.DiskID(blocks[1].Disk)
			w.SetDisk(bg, c, leaving, state)
			st, err := newCommand(c).once([]eggs.DiskID{leaving})
			require.NoError(t, err)
			if n := on(t, c, []eggs.InodeID{id}, leaving); n != 0 || st.Blocks != 2 {
				t.Errorf("%d blocks are left on the disk after %+v", n, st)
			}
			reads(t, c, id, data)
		})
	}
}

// TestLostSpanAmongOthers: a lost span does not keep the others of its file from being repaired, and Once reports it
// although its last round leaves the file out.
func TestLostSpanAmongOthers(t *testing.T) {
	w, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "f", 200_000)
	spans := spansOf(t, c, id)
	if len(spans) < 2 {
		t.Fatal("the file has one span")
	}
	leader := leaderOf(t, c, newWorker(c))
	spare := spareDisks(w, spans[0])
	for i := range 3 { // only the first span uses these disks
		require.NoError(t, leader.Move(bg, spansOf(t, c, id)[0], i, spare[i].ID))
	}
	for _, d := range append(spare[:3:3], w.Disk(eggs.DiskID(spans[1].Blocks[0].Disk))) {
		d.Lose()
		w.SetDisk(bg, c, d.ID, "retired")
	}
	var found []int64
	disks := []uint64{uint64(spare[2].ID), uint64(spare[0].ID), spans[1].Blocks[0].Disk}
	for s, err := range repair.SpansOn(bg, c, id, disks, 2) {
		require.NoError(t, err)
		found = append(found, s.Offset)
	}
	if !slices.Equal(found, []int64{0}) {
		t.Errorf("the shard lists the spans at %v as having two blocks on the disks", found)
	}
	if err := leader.Once(bg, nil); err == nil {
		t.Error("a lost span was repaired")
	}
	if n := on(t, c, []eggs.InodeID{id}, eggs.DiskID(spans[1].Blocks[0].Disk)); n != 0 {
		t.Errorf("%d blocks of other spans are left on a retired disk", n)
	}
}
