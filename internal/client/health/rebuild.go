package health

import (
	"fmt"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// RebuildEnds says by a disk's id when its last block will have left it, at the rate of the last minutes. It omits the
// disks that are not counted in all shards, and those without a rate.
func RebuildEnds(nodes []*wire.NodeStatus, now time.Time) map[string]string {
	sums := map[uint64]*wire.LeftOnDisk{}
	for _, n := range nodes {
		for _, on := range n.Left {
			if sums[on.Disk] == nil {
				sums[on.Disk] = &wire.LeftOnDisk{}
			}
			sum := sums[on.Disk]
			sum.Shards += on.Shards
			sum.Blocks += on.Blocks
			if on.Blocks > 0 { // a node that has finished does not take over the shards of others
				sum.BlocksPerSecond += on.BlocksPerSecond
			}
		}
	}
	ends := map[string]string{}
	for disk, sum := range sums {
		if sum.Shards >= eggs.Shards && sum.BlocksPerSecond > 0 {
			ends[eggs.DiskID(disk).String()] = EndText(now, float64(sum.Blocks)/sum.BlocksPerSecond)
		}
	}
	return ends
}

// EndText says when a task ends that takes so many more seconds.
func EndText(now time.Time, seconds float64) string {
	if seconds > (100 * 24 * time.Hour).Seconds() {
		return "at this rate it takes months"
	}
	rest := time.Duration(seconds * float64(time.Second))
	format := "15:04"
	if rest > 12*time.Hour {
		format = "2006-01-02 15:04"
	}
	return fmt.Sprintf("done at about %s, in %s", now.Add(rest).Local().Format(format), display.Age(rest))
}
