package main

import (
	"math"
	"runtime/debug"
	"testing"

	"eggsfs/internal/node"
)

// A target that is too small yields to the live heap.
func TestSoftLimit(t *testing.T) {
	for _, c := range [][3]uint64{{1000, 0, 1000}, {1000, 600, 1000}, {1000, 2000, 3000}, {1 << 63, 0, math.MaxInt64}} {
		if got := softLimit(c[0], c[1]); got != int64(c[2]) {
			t.Errorf("target %d, live %d: %d, want %d", c[0], c[1], got, c[2])
		}
	}
}

func TestHeapIsLimitedByDefault(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	debug.SetMemoryLimit(math.MaxInt64)
	tuneMemory(0)
	if got := debug.SetMemoryLimit(-1); got != int64(node.DefaultMemoryTarget()) {
		t.Errorf("the limit is %d bytes", got)
	}
}
