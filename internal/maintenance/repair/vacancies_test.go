package repair_test

import (
	"context"
	"testing"

	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
)

// TestVacant: a disk is closed on this answer, so neither a block in any shard nor a failed query may give it.
func TestVacant(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 7, Disks: 1}, memcluster.Policy(0, 0))
	used, unused := w.Disks()[0].ID, w.Disks()[6].ID
	w.SetDisk(bg, c, unused, "draining")
	file, _ := putBytes(t, c, "f", 60_000)
	v := repair.Vacancies{used: file.Shard() + 1}
	if v.Vacant(bg, c, used) || !v.Vacant(bg, c, unused) {
		t.Error("only the disk without blocks is vacant")
	}
	canceled, cancel := context.WithCancel(bg)
	cancel()
	if v.Vacant(canceled, c, used) {
		t.Error("vacant without an answer")
	}
}
