package datadir

import (
	"testing"

	"eggsfs/eggs"
)

// TestDataSpace: names and small files once filled the file systems of log and state on all nodes at the same time,
// and then nothing could be removed any more. Tiny file systems, and those with blocks up to the reserve, must go on
// serving.
func TestDataSpace(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, x := range []struct {
		what            string
		space           Space
		reserve         uint64
		short, reported bool
	}{
		{"an SSD of its own with free space", Space{Free: 50 * gib, Capacity: 200 * gib, own: true}, gib, false, false},
		{"a tenth is left of it", Space{Free: 20 * gib, Capacity: 200 * gib, own: true}, gib, false, true},
		{"a tenth is left, and blocks are on it", Space{Free: 20 * gib, Capacity: 200 * gib}, gib, false, false},
		{"blocks are at the reserve", Space{Free: gib, Capacity: 200 * gib}, gib, false, false},
		{"half of the reserve is used up", Space{Free: gib/2 - 1, Capacity: 200 * gib}, gib, true, true},
		{"a tiny file system with a tenth left", Space{Free: 20 * mib, Capacity: 200 * mib}, gib, false, false},
		{"a tiny file system with less than a twentieth", Space{Free: 9 * mib, Capacity: 200 * mib}, gib, true, true},
		{"a test with a small reserve", Space{Free: 9 * mib, Capacity: 200 * mib}, mib, false, false},
		{
			"a snapshot did not fit",
			Space{Free: 9 * gib, Capacity: 20 * gib, Oversized: []eggs.GroupID{7}},
			gib, false, true,
		},
		{"unknown space", Space{}, gib, false, false},
	} {
		if got := x.space.Short(x.reserve); got != x.short {
			t.Errorf("%s: short %v, want %v", x.what, got, x.short)
		}
		if got := x.space.Problem("n", "/srv", x.reserve) != nil; got != x.reported {
			t.Errorf("%s: reported %v, want %v", x.what, got, x.reported)
		}
	}
}
