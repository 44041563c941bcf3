package repair_test

import (
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestCostOf: the cost of an outage is what it adds to the present one. Below protocol 7 it is computed from the
// listing of each disk's files, with the same result.
func TestCostOf(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	id, _ := putBytes(t, c, "f", 60_000)
	spans := spansOf(t, c, id)
	var d []eggs.DiskID
	for _, b := range spans[0].Blocks {
		d = append(d, eggs.DiskID(b.Disk))
	}
	type outage = repair.Outage
	one, none := repair.Tally{Files: 1, Bytes: 60_000}, repair.Tally{}
	for _, x := range []struct {
		name                       string
		present, further           outage
		lost, unreadable, degraded repair.Tally
	}{
		{"parity makes up for it", outage{}, outage{Gone: d[:2]}, none, none, one},
		{"a third disk is stopped", outage{Down: d[:2]}, outage{Down: d[2:3]}, none, one, none},
		{"a third disk is lost", outage{Gone: d[:2], Down: d[2:3]}, outage{Gone: d[2:3]}, one, one, none},
		{"one of three that are down is lost", outage{Down: d[:3]}, outage{Gone: d[:1]}, none, one, none},
		{"the file is lost already", outage{Gone: d[:3]}, outage{Gone: d[3:4]}, none, none, none},
	} {
		got, err := repair.CostOf(bg, c, x.present, x.further)
		if err != nil || got.Lost != x.lost || got.Unreadable != x.unreadable || got.Degraded != x.degraded ||
			slices.Contains(got.Examples, id) != (x.unreadable == one) {
			t.Errorf("%s: %+v, %v", x.name, got, err)
		}
	}
	_, err := c.Shard(bg, id.Shard(), &wire.Verb{Verb: &wire.Verb_MarkDamaged{
		MarkDamaged: &wire.MarkDamaged{File: uint64(id), Damaged: spans[0].BlockIDs()[:1]},
	}})
	require.NoError(t, err)
	if got, err := repair.CostOf(bg, c, outage{}, outage{Gone: d[1:3]}); err != nil || got.Lost != one {
		t.Errorf("a third block is damaged: %+v, %v", got, err)
	}
}

// TestRemainingOn: a slow drain blamed files under construction without having looked at what is left.
func TestRemainingOn(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	check := func(want repair.Remaining) {
		t.Helper()
		if got, err := repair.RemainingOn(bg, c, []eggs.DiskID{w.Disks()[0].ID}); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	putBytes(t, c, "f", 60_000)
	check(repair.Remaining{Linked: 1})
	writer, err := c.Create(bg, eggs.Root, "g", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	defer writer.Abort()
	_, err = writer.Write(make([]byte, 4*64<<10))
	require.NoError(t, err)
	// A span that begins later would end the scratch file of an earlier one while the files are counted.
	wait.Until(t, "the file's span and the writer's four are stored", func() bool { return w.Blocks() >= 5*6 })
	for _, p := range []uint32{3, 2} {
		setParity(t, c, eggs.Root, 6-p, p)
		rewrite(t, repair.RewriteConfig{Client: c}, "/f")
	}
	got, err := repair.RemainingOn(bg, c, []eggs.DiskID{w.Disks()[0].ID})
	if err != nil || got.Linked != 1 || got.Expired != 2 || got.Writing == 0 { // spans in flight have scratch files
		t.Errorf("with a writer and two rewrites: %+v, %v", got, err)
	}
}
