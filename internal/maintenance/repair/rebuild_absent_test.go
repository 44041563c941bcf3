package repair_test

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestAbsentDisk: an absent disk holds up neither repair nor deletions. When it returns it erases exactly what was
// rebuilt or deleted meanwhile, and when it is retired the shard forgets that.
func TestAbsentDisk(t *testing.T) {
	needs.Time(t)
	for _, tc := range []struct {
		name, end string
		rebuilt   bool
	}{
		{"it returns before the repair", "", false},
		{"it returns after the repair", "", true},
		{"it is retired", "retired", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w, c := newLargeWorld(t)
			files := putFiles(t, c, 4, 5000, 40_000)
			deleted, _ := putBytes(t, c, "deleted", 300_000)
			away := w.Disks()[1]
			needed := on(t, c, files.ids, away.ID)
			if needed == 0 || on(t, c, []eggs.InodeID{deleted}, away.ID) < 2 {
				t.Fatal("too little is on the disk")
			}
			deferred := func() []uint64 {
				ans, err := c.Query(bg, &wire.ShardQuery{
					Shard: uint32(deleted.Shard()),
					Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{Due: true}},
				})
				require.NoError(t, err)
				return ans.GetListTransient().DeferredDisks
			}
			away.Fail(eggs.E("test", eggs.IO, "unplugged"))
			w.SetDisk(bg, c, away.ID, "absent")
			require.NoError(t, c.Unlink(bg, eggs.Root, "deleted", 0))
			if tc.rebuilt {
				_, err := newCommand(c).once(nil)
				require.NoError(t, err)
				needed = 0
			}
			collected(t, c)
			left, err := repair.LeftOn(bg, c, []eggs.DiskID{away.ID})
			require.NoError(t, err)
			if int(left[away.ID].Blocks) != needed || len(deferred()) != 1 {
				t.Fatalf("spans have %+v on the disk, want %d blocks; deferred: %v", left, needed, deferred())
			}
			if tc.end == "retired" {
				away.Lose()
			} else {
				away.Fail(nil)
			}
			w.SetDisk(bg, c, away.ID, tc.end)
			if st, err := newCommand(c).once(nil); err != nil || st.Blocks != 0 {
				t.Errorf("repair goes on: %+v, %v", st, err)
			}
			collected(t, c)
			if away.Len() != needed || len(deferred()) != 0 {
				t.Errorf("the disk has %d blocks, want %d; deferred: %v", away.Len(), needed, deferred())
			}
			files.verify(t, c)
			noLeaks(t, w, c)
		})
	}
}

// TestRepairWaitsForDisks: spans without a place are counted for the status, and go on when there is one.
func TestRepairWaitsForDisks(t *testing.T) {
	w, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "f", 60_000)
	var used, unused []eggs.DiskID
	for _, d := range w.Disks() {
		if on(t, c, []eggs.InodeID{id}, d.ID) > 0 {
			used = append(used, d.ID)
		} else {
			unused = append(unused, d.ID)
			w.SetDisk(bg, c, d.ID, "draining")
		}
	}
	w.SetDisk(bg, c, used[0], "absent")
	if _, err := newCommand(c).once(used[:1]); eggs.KindOf(err) != eggs.NoSpace {
		t.Errorf("eggs migrate: %v", err)
	}
	m := newLocal(c, repair.AllShards{}, repair.SchedulerConfig{Interval: 20 * time.Millisecond})
	background(t, m.Run)
	wait.Until(t, "the span waits", func() bool { return m.Waiting().Spans == 1 })
	w.SetDisk(bg, c, unused[0], "")
	wait.Until(t, "it is rebuilt", func() bool {
		return m.Waiting() == repair.Waiting{} && on(t, c, []eggs.InodeID{id}, unused[0]) == 1
	})
}

// TestQueuedRepairEndsAtReturn: requests that waited for the repair rate replaced intact blocks of a node that was back.
func TestQueuedRepairEndsAtReturn(t *testing.T) {
	_, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "f", 60_000)
	spans, _, err := c.BlockSpans(bg, id, 0)
	require.NoError(t, err)
	disk := spans[0].Blocks[0].Disk
	for _, fact := range []*wire.DiskFact{{Id: disk, Absent: true}, {Id: disk}, {Id: disk, Draining: true}} {
		facts := func() *wire.Facts { return &wire.Facts{Disks: []*wire.DiskFact{fact}} }
		reply, err := repair.NewWorker(c, repair.WorkerConfig{Facts: facts}).Serve(bg, &wire.ReplaceBlocks{
			File: uint64(id), Old: spans[0].BlockIDs(), Positions: []uint32{0}, Repair: true,
		})
		require.NoError(t, err)
		if moved := on(t, c, []eggs.InodeID{id}, eggs.DiskID(disk)) == 0; moved != fact.Draining {
			t.Fatalf("%v: moved is %v; %v", fact, moved, reply)
		}
	}
}
