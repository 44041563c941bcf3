package repair_test

import (
	"context"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// eager polls without delay.
var eager = repair.SchedulerConfig{Interval: time.Millisecond, GrowthDelay: time.Millisecond}

// nodeScheduler returns a scheduler that sees the shards as a node's does.
func nodeScheduler(w *memcluster.World, c *client.Client) process {
	root := eggs.Root.Shard()
	return newLocal(c, fakeShards{
		leads: isRootShard,
		bad:   func(s eggs.ShardID) []*wire.BadBlock { return w.Shard(root).TakeBad() },
		risks: func(s eggs.ShardID) safety.Risks {
			if s != root {
				return 0
			}
			return w.Shard(s).Risks()
		},
	}, eager)
}

func rootSafety(w *memcluster.World) *wire.Safety {
	return w.Shard(eggs.Root.Shard()).CountSafety(&wire.CountSafety{}).Safety
}

// TestLossIsRecorded: one report is enough for the shard to count a file as lost, and it outlives the scheduler. When
// the blocks are back, the file is no longer counted.
func TestLossIsRecorded(t *testing.T) {
	w, c := newLargeWorld(t)
	id, data := putBytes(t, c, "f", 60_000)
	s := spansOf(t, c, id)[0]
	flip := func() {
		for _, b := range s.Blocks[:s.Parity.P+1] {
			w.Disk(eggs.DiskID(b.Disk)).Corrupt(false)
		}
	}
	flip()
	require.NoError(t, client.ReportBad(bg, c, &wire.BadBlock{File: uint64(id), Disk: s.Blocks[0].Disk, Block: s.Blocks[0].Block}))
	if got := rootSafety(w); got.Reported != 1 || got.Lost != nil {
		t.Errorf("before verification: %v", got)
	}
	if err := nodeScheduler(w, c).Once(bg, nil); eggs.KindOf(err) != eggs.Corrupt {
		t.Fatalf("repair of a lost span: %v", err)
	}
	got, unreadable, err := cut.CountSafety(bg, c, nil, nil)
	require.NoError(t, err)
	if got.Lost.GetFiles() != 1 || got.Lost.GetBytes() != 60_000 || got.Reported != 0 || got.Shards != eggs.Shards ||
		len(unreadable) != 1 || unreadable[0] != id {
		t.Errorf("after verification: %v, unreadable %v", got, unreadable)
	}
	flip()
	err = nodeScheduler(w, c).Once(bg, nil)
	require.NoError(t, err)
	if got := rootSafety(w); got.Lost != nil || got.Degraded != nil {
		t.Errorf("with the blocks back: %v", got)
	}
	reads(t, c, id, data)
	memcluster.Check(t, c)
}

// TestWrongReport: a report of an intact block changes nothing, and one that can't be verified is kept.
func TestWrongReport(t *testing.T) {
	w, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "f", 60_000)
	spans := spansOf(t, c, id)
	m := nodeScheduler(w, c)
	for _, b := range spans[0].Blocks[:2] {
		m.Report(&wire.BadBlock{File: uint64(id), Disk: b.Disk, Block: b.Block})
	}
	w.Disk(eggs.DiskID(spans[0].Blocks[1].Disk)).Fail(eggs.E("test", eggs.BadDisk, ""))
	st, err := m.once(nil)
	require.NoError(t, err)
	if got := rootSafety(w); st.Blocks != 0 || got.Degraded != nil || m.Unverified() != 1 {
		t.Errorf("%+v, %v, %d unverified", st, got, m.Unverified())
	}
}

// TestCrowdedIndex: a file that is linked after the passes over all files is balanced all the same.
func TestCrowdedIndex(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 3, Disks: 4}, memcluster.Policy(0, 0))
	for _, d := range w.Disks()[:4] {
		w.SetDisk(bg, c, d.ID, "draining")
	}
	putBytes(t, c, "f", 60_000)
	if got := rootSafety(w); got.Crowded.GetFiles() != 1 || got.AtRisk.GetFiles() != 1 {
		t.Fatalf("written on two nodes: %v", got)
	}
	for _, d := range w.Disks()[:4] {
		w.SetDisk(bg, c, d.ID, "")
	}
	m := newLocal(noFileList{c}, fakeShards{
		leads: isRootShard,
		risks: func(s eggs.ShardID) safety.Risks { return w.Shard(s).Risks() },
	}, eager)
	background(t, m.Run)
	wait.Until(t, "no file is at risk", func() bool { return rootSafety(w).AtRisk == nil })
}

// noFileList hides all files from passes over them.
type noFileList struct{ client.Operator }

func (c noFileList) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if q.GetListFiles() != nil {
		return &wire.ShardAnswer{}, nil
	}
	return c.Operator.Query(ctx, q)
}
