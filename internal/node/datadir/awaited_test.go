package datadir

import (
	"testing"

	"eggsfs/wire"
)

// TestStopAwaiting: a path of the backup takes a new disk only when the old one is not expected any more.
func TestStopAwaiting(t *testing.T) {
	d := &wire.DiskFact{Id: 7, Path: t.TempDir(), SilentSince: 1}
	id, facts := &Identity{}, &wire.Facts{Disks: []*wire.DiskFact{d}}
	id.InheritLineage(&wire.Lineage{Disks: []uint64{7}}, facts)
	for _, retired := range []bool{false, true} {
		d.Retired = retired
		id.StopAwaiting(d.Path, facts)
		if err := id.CheckAwaited(Disk{Path: d.Path}); (err == nil) != retired {
			t.Errorf("retired %v: %v", retired, err)
		}
	}
}
