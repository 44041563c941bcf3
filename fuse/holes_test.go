package fuse

import (
	"testing"

	"eggsfs/client"
)

// SEEK_DATA and SEEK_HOLE, as lseek(2) has them.
func TestSeek(t *testing.T) {
	holes := []client.Hole{{Offset: 0, Size: 10}, {Offset: 20, Size: 10}, {Offset: 90, Size: 10}}
	for _, c := range []struct{ off, data, hole int64 }{ // -1: ENXIO
		{0, 10, 0},
		{9, 10, 9},
		{10, 10, 20},
		{20, 30, 20},
		{30, 30, 90},
		{95, -1, 95},
		{100, -1, -1},
		{-1, -1, -1},
	} {
		for _, data := range []bool{true, false} {
			want := c.hole
			if data {
				want = c.data
			}
			got, ok := seek(100, holes, c.off, data)
			if !ok {
				got = -1
			}
			if got != want {
				t.Errorf("from %d, data %v: %d, want %d", c.off, data, got, want)
			}
		}
	}
	if got, ok := seek(100, nil, 50, false); !ok || got != 100 {
		t.Errorf("the hole at the end: %d %v", got, ok)
	}
}
