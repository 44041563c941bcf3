package health

import (
	"fmt"
	"slices"
	"time"

	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// SlowDisk is a disk whose calls take much longer than the median of its class.
type SlowDisk struct {
	Disk         *wire.DiskStatus
	Node         uint64
	Call, Median time.Duration
}

// SlowDisks finds the slow disks. call returns the mean duration of a disk's calls, if that is known.
func SlowDisks(nodes []*wire.NodeStatus, call func(*wire.DiskStatus) (time.Duration, bool)) (slow []SlowDisk) {
	var measured []SlowDisk
	byClass := map[uint32][]time.Duration{}
	for _, n := range nodes {
		for _, d := range n.Disks {
			if took, known := call(d); known {
				measured = append(measured, SlowDisk{Disk: d, Node: n.Id, Call: took})
				byClass[d.Class] = append(byClass[d.Class], took)
			}
		}
	}
	for _, all := range byClass {
		slices.Sort(all)
	}
	for _, s := range measured {
		all := byClass[s.Disk.Class]
		s.Median = all[len(all)/2]
		if s.Call > metrics.SlowCall && s.Call > metrics.SlowFactor*s.Median {
			slow = append(slow, s)
		}
	}
	return slow
}

func (e *diagnosis) slowDisks() {
	recent := func(d *wire.DiskStatus) (time.Duration, bool) { return time.Duration(d.CallNs), d.CallNs > 0 }
	for _, s := range SlowDisks(e.Nodes, recent) {
		e.warn(ofDisk(CodeDiskSlow, s.Disk), "check the drive (docs/runbook/disk-slow.md)",
			fmt.Sprintf("disk %s of node %s is slow: a call takes %v, and %v on others%s", disk(s.Disk),
				display.ShortID(s.Node), s.Call.Round(time.Millisecond), s.Median.Round(time.Microsecond),
				lastSeen(s.Disk.Drive)))
	}
}

// failingRequests warns if requests have failed in each of three periods of five minutes, which one election can't
// cause.
func (e *diagnosis) failingRequests() {
	const periods, minutes = 3, 5
	var failed, total [periods]float64
	last := e.Now.Std().Unix()/60 - 1
	for _, n := range e.Nodes {
		for _, m := range n.Minutes {
			if age := last - m.Number; age >= 0 && age < periods*minutes {
				failed[age/minutes] += float64(m.Failed)
				total[age/minutes] += float64(m.Queries + m.Changes)
			}
		}
	}
	for i := range periods {
		if failed[i] <= max(metrics.FailingShare*total[i], metrics.FailingRate*minutes*60) {
			return
		}
	}
	e.warn(ofCluster(CodeRequestsFail), "'eggs top' shows on which nodes (docs/runbook/requests-fail.md)",
		fmt.Sprintf("%.0f %% of metadata requests fail", 100*failed[0]/total[0]))
}
