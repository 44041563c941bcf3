package repair_test

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestNoPlace: a disk is drained and every other one has a block of its spans already. Writers go on, with the disks
// that stay; whoever waits for the drain is told how many are missing; with one more disk the drain ends.
func TestNoPlace(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 7, Disks: 1}, memcluster.Policy(0, 0))
	disks := w.Disks()
	w.SetDisk(bg, c, disks[6].ID, "draining") // not there yet
	putBytes(t, c, "f", 60_000)
	for i, want := range map[int][]eggs.Parity{0: {{D: 4, P: 2}}, 6: nil} {
		got, err := repair.LayoutsOn(bg, c, []eggs.DiskID{disks[i].ID})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("the layouts on disk %d are %v, %v; want %v", i, got, err, want)
		}
	}
	for n, want := range []string{"", "only 5 such disks remain; add a disk", "only 4 such disks remain; add 2 disks"} {
		var leaving []eggs.DiskID
		for _, d := range disks[:n] {
			w.SetDisk(bg, c, d.ID, "draining")
			leaving = append(leaving, d.ID)
		}
		why, err := repair.NoPlace(bg, c, leaving)
		if require.NoError(t, err); !strings.HasSuffix(why, want) || (why == "") != (want == "") {
			t.Errorf("%d of 6 disks leave: %q; it should end with %q", n, why, want)
		}
	}
	id, data := putBytes(t, c, "g", 60_000)
	reads(t, c, id, data)
	w.SetDisk(bg, c, disks[1].ID, "")
	w.SetDisk(bg, c, disks[6].ID, "")
	leaving := []eggs.DiskID{disks[0].ID}
	if why, err := repair.NoPlace(bg, c, leaving); why != "" || err != nil {
		t.Errorf("with a disk more: %q, %v", why, err)
	}
	if err := newCommand(c).Once(bg, leaving); err != nil {
		t.Error(err)
	}
	left, err := repair.LeftOn(bg, c, leaving)
	if require.NoError(t, err); left[disks[0].ID].Files > 0 {
		// What was swapped out is the collector's.
		collected(t, c)
		left, err = repair.LeftOn(bg, c, leaving)
		if require.NoError(t, err); left[disks[0].ID].Files > 0 {
			t.Errorf("%+v is left on it", left[disks[0].ID])
		}
	}
}
