//go:build grow

package placement

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestScaleYear is TestYear with DISKS (40000) disks and spans of 10+4: 40 disks a node, in racks of 20 nodes, and at
// least 5 racks.
func TestScaleYear(t *testing.T) {
	disks, err := strconv.Atoi(cmp.Or(os.Getenv("DISKS"), "40000"))
	require.NoError(t, err)
	runYear(t, disks/40, 40, max(disks/800, 5), 14)
}

// TestScaleChooseCost prints the figures of TestChooseCost, which always has the full size.
func TestScaleChooseCost(t *testing.T) { TestChooseCost(t) }
