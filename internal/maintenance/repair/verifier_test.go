package repair_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestScrub: corrupt and missing blocks that no client has read are found and repaired, and nothing else is touched.
func TestScrub(t *testing.T) {
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 6, 5000, 30_000)
	rotten, lost := w.Disks()[0], w.Disks()[5]
	n := uint64(rotten.Len() + lost.Len())
	if n == 0 {
		t.Fatal("nothing is on the disks")
	}
	rotten.Corrupt(false)
	lost.Lose()
	m := newCommand(c)
	s := repair.NewVerifier(c, repair.VerifierConfig{Rate: -1, Bad: m.Report})
	require.NoError(t, s.All(bg))
	if st := s.Stats(); st.Bad != n || st.Files != 6 || st.Blocks == 0 {
		t.Errorf("%+v, want %d bad", st, n)
	}
	st, err := m.once([]eggs.DiskID{})
	require.NoError(t, err)
	if st.Blocks != n {
		t.Errorf("%+v, want %d blocks rebuilt", st, n)
	}
	collected(t, c)
	again := repair.NewVerifier(c, repair.VerifierConfig{Rate: -1})
	require.NoError(t, again.All(bg))
	if st := again.Stats(); st.Bad != 0 {
		t.Errorf("after repair: %+v", st)
	}
	files.verify(t, c)
}

// TestReaderReports: a block that a reader found bad is reported and repaired, once a scheduler takes the reports of its
// shard.
func TestReaderReports(t *testing.T) {
	w, c := newLargeWorld(t)
	id, data := putBytes(t, c, "f", 64<<10)
	spans := spansOf(t, c, id)
	b := spans[0].Blocks[0]
	w.Disk(eggs.DiskID(b.Disk)).Corrupt(false)
	shards := fakeShards{bad: func(s eggs.ShardID) []*wire.BadBlock { return w.Shard(s).TakeBad() }}
	m := newLocal(c, shards, repair.SchedulerConfig{})
	wait.Until(t, "the block is repaired", func() bool {
		reads(t, c, id, data) // a hedged read may end before it has seen the block
		err := m.Once(bg, []eggs.DiskID{})
		require.NoError(t, err)
		return m.worker.Stats().Blocks > 0
	})
	spans = spansOf(t, c, id)
	if spans[0].Blocks[0].Block == b.Block {
		t.Fatal("the bad block is still there")
	}
	collected(t, c)
	reads(t, c, id, data)
}

// TestScrubAfterFasterRepair: a bad block counts as repaired also if somebody else has replaced it first. One that is
// still in its span does not.
func TestScrubAfterFasterRepair(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Disks: 3}, memcluster.Policy(0, 0))
	id := memcluster.Put(t, c, eggs.Root, "f", 64<<10)
	var bad []*wire.BadBlock
	for _, b := range spansOf(t, c, id)[0].Blocks[:2] {
		bad = append(bad, &wire.BadBlock{File: uint64(id), Disk: b.Disk, Block: b.Block})
	}
	w.Disk(eggs.DiskID(bad[0].Disk)).Corrupt(false)
	for _, who := range []string{"the faster", "the slower"} {
		if n, err := newCommand(c).RepairBlocks(bg, bad); err != nil || n != 1 {
			t.Errorf("%s repair counts %d blocks, want 1: %v", who, n, err)
		}
	}
}
