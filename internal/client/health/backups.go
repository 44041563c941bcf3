package health

import (
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

func makesBackups(n *wire.NodeStatus) bool { return n.Backup != nil }

// missingBackups warns if automatic backups are off. A node whose backups fail reports that itself. A node that
// is down may be the one that makes them.
func (e *diagnosis) missingBackups() {
	if !slices.ContainsFunc(e.Nodes, makesBackups) && len(InventoryOf(e.Map, e.Nodes).Down()) == 0 {
		e.warn(ofCluster(CodeNoBackups), "give a node --backup-dir",
			"the metadata is not backed up automatically")
	}
}

// LastBackup says how old the newest automatic backup is, and where it is.
func LastBackup(inv Inventory, now time.Time) string {
	var newest *wire.NodeStatus
	isOn := false
	for _, n := range inv.Nodes {
		isOn = isOn || n.Report.GetBackup() != nil
		if n.Report.GetBackup().GetLast() > newest.GetBackup().GetLast() {
			newest = n.Report
		}
	}
	switch {
	case newest == nil && len(inv.Down()) > 0:
		return "unknown; no node that answers has one"
	case !isOn:
		return "none; no node has --backup-dir"
	case newest == nil:
		return "none yet"
	}
	age := max(now.Sub(time.Unix(0, newest.Backup.Last)), 0).Truncate(time.Second)
	return fmt.Sprintf("%s ago, in %s on node %s, every %s", age, display.Quote(newest.Backup.Dir),
		eggs.NodeID(newest.Id), display.Duration(time.Duration(newest.Backup.IntervalNs)))
}
