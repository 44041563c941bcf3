//go:build grow

package repair_test

import (
	"flag"
	"testing"
	"time"

	"eggsfs/eggs"
)

var repairFraction = flag.Int("repair-fraction", 200,
	"TestScaleRepair simulates one in so many blocks of a disk, and 20 times fewer of a node")

// TestScaleRepair: in a cluster of 3,600 disks a disk is rebuilt within an hour and a node within a day, whichever
// shards have the files, and no node does more than twice the mean.
func TestScaleRepair(t *testing.T) {
	disk, node := *repairFraction, 20**repairFraction
	for _, l := range []loss{
		{disks: 1, shards: eggs.Shards, fraction: disk, limit: time.Hour},
		{disks: 1, shards: 1, fraction: disk, limit: time.Hour},
		{disks: 1, shards: 1, fraction: disk, busy: true, limit: time.Hour},
		{disks: 36, shards: eggs.Shards, fraction: node, limit: 24 * time.Hour},
		{disks: 36, shards: 1, fraction: node, limit: 24 * time.Hour},
	} {
		t.Run(l.String(), l.check)
	}
}
