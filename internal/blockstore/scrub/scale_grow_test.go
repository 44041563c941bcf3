//go:build grow

package scrub

import (
	"flag"
	"testing"
)

var scrubScale = flag.Int64("scrub-scale", 50, "TestScaleScrub reads one in so many blocks")

// TestScaleScrub is TestPassUnderLoad with more blocks, and also for a full disk. It prints what a disk of only small
// blocks takes, which is limited by its seeks.
func TestScaleScrub(t *testing.T) {
	checkPass(t, 16e12, *scrubScale)
	checkPass(t, 20e12, *scrubScale)
	simulatePass(t, 16e12, 0, 10**scrubScale)
}
