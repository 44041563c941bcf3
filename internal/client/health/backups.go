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

// missingBackups warns if automatic backups are off. A node whose backups fail reports that itself.
func (e *diagnosis) missingBackups() {
	if !slices.ContainsFunc(e.Nodes, makesBackups) {
		e.warn(ofCluster(CodeNoBackups), "give a node --backup-dir",
			"the metadata is not backed up automatically")
	}
}

// LastBackup says how old the newest automatic backup is, and where it is.
func LastBackup(nodes []*wire.NodeStatus, now time.Time) string {
	var newest *wire.NodeStatus
	for _, n := range nodes {
		if n.Backup.GetLast() > newest.GetBackup().GetLast() {
			newest = n
		}
	}
	switch {
	case !slices.ContainsFunc(nodes, makesBackups):
		return "none; no node that answers has --backup-dir"
	case newest == nil:
		return "none yet"
	}
	age := max(now.Sub(time.Unix(0, newest.Backup.Last)), 0).Truncate(time.Second)
	return fmt.Sprintf("%s ago, in %s on node %s, every %s", age, display.Quote(newest.Backup.Dir),
		eggs.NodeID(newest.Id), display.Duration(time.Duration(newest.Backup.IntervalNs)))
}
