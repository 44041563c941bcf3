package main

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestScrubAfterFasterRepair: a bad block counts as repaired also if somebody else has replaced it first. One that is
// still in its span does not.
func TestScrubAfterFasterRepair(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Disks: 3}, memcluster.Policy(0, 0))
	id := memcluster.Put(t, c, eggs.Root, "f", 64<<10)
	spans, _, err := c.BlockSpans(t.Context(), id, 0)
	require.NoError(t, err)
	var bad []*wire.BadBlock
	for _, b := range spans[0].Blocks[:2] {
		bad = append(bad, &wire.BadBlock{File: uint64(id), Disk: b.Disk, Block: b.Block})
	}
	w.Disk(eggs.DiskID(bad[0].Disk)).Corrupt(false)
	for _, who := range []string{"the faster", "the slower"} {
		m := repair.NewMigrator(repair.MigratorConfig{Client: c, Rate: -1})
		for _, b := range bad {
			m.Report(b)
		}
		if st, err := repairBad(t.Context(), c, m, bad); err != nil || st.Blocks != 1 {
			t.Errorf("%s repair counts %d blocks, want 1: %v", who, st.Blocks, err)
		}
	}
}
