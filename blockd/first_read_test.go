package blockd

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// The first large read of a range is direct, and the next one is not. Both return the same bytes, also if the file
// system refuses direct I/O.
func TestFirstReadIsDirect(t *testing.T) {
	for _, refusal := range []error{nil, unix.EINVAL} {
		for _, size := range []uint32{2 * minDirectRead, 3 << 20} { // a record and a file
			t.Run(fmt.Sprint(size, " ", refusal), func(t *testing.T) {
				var direct atomic.Int32
				r := newRig(t, 1, func(c *Config) {
					c.Disks[0].fault = func(op, _ string) error {
						if op != "direct" {
							return nil
						}
						direct.Store(1)
						return refusal
					}
				})
				const id = 7 << 8
				p, d, data := r.dial(), r.disk(0).id, pattern(id, int(size))
				require.NoError(t, p.put(d, id, data))
				for i, c := range []struct {
					off, n uint32
					direct int32
				}{
					{minDirectRead, minDirectRead, 1},
					{minDirectRead, minDirectRead, 0},
					{0, minDirectRead - pageSize, 0},
					{0, min(size, hugePage), 1},
					{0, size, 0},
				} {
					direct.Store(0)
					got, _, err := p.get(d, id, size, c.off, c.n)
					if require.NoError(t, err); !bytes.Equal(got, data[c.off:][:c.n]) || direct.Load() != c.direct {
						t.Errorf("read %d returned other bytes, or direct is %v", i, direct.Load() == 1)
					}
				}
			})
		}
	}
}

// Consecutive blocks and ranges, which is what a disk has, don't displace each other.
func TestRecentReads(t *testing.T) {
	r := new(recentReads)
	add := func() (fresh int) {
		for i := range 10_000 {
			if r.add(eggs.DiskID(i%10), eggs.BlockID(i/100<<8), uint32(i/10%10*256)) {
				fresh++
			}
		}
		return fresh
	}
	if first, second := add(), add(); first != 10_000 || second > 200 {
		t.Errorf("of 10,000 ranges %d are new at first, and %d afterwards", first, second)
	}
}
