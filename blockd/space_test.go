package blockd

import (
	"testing"

	"eggsfs/internal/blockstore/disk"
)

// TestPoolSpace: a ZFS data set reports the pool's free bytes, but only its own used ones.
func TestPoolSpace(t *testing.T) {
	v := &volume{used: map[uint64]uint64{}}
	v.poolSpace(1, disk.Space{Capacity: 70, Free: 50})
	for range 2 {
		if got := v.poolSpace(2, disk.Space{Capacity: 80, Free: 50}); got.Capacity != 100 || got.Free != 50 {
			t.Errorf("%+v, want 50 of 100 bytes free", got)
		}
	}
}
