package health

import (
	"strings"
	"testing"
	"time"

	"eggsfs/wire"
)

func TestLastBackup(t *testing.T) {
	now := time.Unix(1e9, 0)
	made := func(dir string, ago time.Duration) *wire.NodeStatus {
		return &wire.NodeStatus{Backup: &wire.BackupStatus{
			Dir: dir, IntervalNs: int64(3 * time.Hour), Last: now.Add(-ago).UnixNano(),
		}}
	}
	for want, nodes := range map[string][]*wire.NodeStatus{
		"has --backup-dir":    {{}},
		"unknown":             {{}, nil},
		"every 3h":            {made("/paced", 0)},
		"none yet":            {{Backup: &wire.BackupStatus{}}},
		"5m0s ago, in /newer": {{}, made("/older", time.Hour), made("/newer", 5*time.Minute)},
	} {
		var inv Inventory
		for _, n := range nodes {
			inv.Nodes = append(inv.Nodes, Member{Report: n})
		}
		if got := LastBackup(inv, now); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}
