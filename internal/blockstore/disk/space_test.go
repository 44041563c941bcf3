package disk

import (
	"math"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSpaceUnit: the counts of statfs(2) are in f_frsize. In f_bsize, a FUSE mount seemed 256 times as large as it is.
func TestSpaceUnit(t *testing.T) {
	for _, c := range []struct {
		st   unix.Statfs_t
		want Space
	}{
		{
			unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bfree: 5, Bavail: 4, Files: 9, Ffree: 3},
			Space{Capacity: 9 * 4096, Free: 4 * 4096, Inodes: 3},
		},
		{unix.Statfs_t{Bsize: 512, Blocks: 2, Bfree: 1, Bavail: 1}, Space{Capacity: 1024, Free: 512, Inodes: math.MaxUint64}},
		{unix.Statfs_t{Frsize: 512, Blocks: 2, Bfree: 1, Bavail: 1, Files: 9}, Space{Capacity: 1024, NoInodes: true}},
	} {
		if got := spaceOf(&c.st); got != c.want {
			t.Errorf("%+v: %+v, want %+v", c.st, got, c.want)
		}
	}
}
