package membership

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// skipsStoppedShards is the protocol of the first release whose disk check does not wait for stopped shards.
const skipsStoppedShards = 30

// awaitsStoppedShard reports whether the check of a disk on an older node has only stopped shards left. Such a
// node does not say which shards are left. But it reports an error only after it has tried all of them.
func (v *View) awaitsStoppedShard(n *wire.NodeStatus, d *wire.DiskStatus) bool {
	isShard := func(g eggs.GroupID) bool { return g != eggs.CDCGroup }
	isOld := clusterfacts.Node(v.Facts, eggs.NodeID(n.Id)).GetProtocol() < skipsStoppedShards
	return isOld && d.Scrub.GetChecking() && d.Scrub.Error != "" && slices.ContainsFunc(v.stopped, isShard)
}

// stuckCheckWarnings names the other nodes for whose disks awaitsStoppedShard is true.
func (v *View) stuckCheckWarnings(except []uint64) (warnings []string) {
	for _, n := range v.status.Nodes {
		isStuck := func(d *wire.DiskStatus) bool { return v.awaitsStoppedShard(n, d) }
		if !slices.Contains(except, n.Id) && slices.ContainsFunc(n.Disks, isStuck) {
			warnings = append(warnings, fmt.Sprintf("node %s runs an old release, and can't finish the check of its "+
				"disks while a shard is stopped", display.ShortID(n.Id)))
		}
	}
	return warnings
}
