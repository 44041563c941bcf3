package node

import (
	"fmt"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// hangProblems reports the disks that hang and are not retired.
func hangProblems(me string, st *wire.NodeStatus) (all []*wire.Problem) {
	for _, d := range st.Disks {
		hung := time.Duration(d.HungNs)
		if hung == 0 || d.Error != "" || clusterfacts.Disk(st.Facts, d.Id).GetRetired() {
			continue
		}
		id := display.ShortID(d.Id)
		all = append(all, &wire.Problem{
			Code: "disk-hangs", Subject: health.DiskSubject(d),
			What: fmt.Sprintf("disk %s (%s) of node %s hangs: it has not answered for %s",
				d.Path, id, me, hung.Truncate(time.Second)),
			Doing: "reads and writes go around it until it answers; see 'dmesg' on that machine, and if the disk has " +
				"failed, run 'eggs disk retire --lost " + id + "'",
		})
	}
	return all
}

// awaitedClasses returns the storage classes with too few working disks for any span with parity, as during the reset
// of a single node's controller. Their hung disks stay writable in the routes. Clients then wait for them, whereas
// they would take closed disks for a lack of space.
func awaitedClasses(view *gossip.View, closed map[uint64]bool) (awaited [256]bool) {
	var working [len(awaited)]int
	for i := range view.Nodes {
		for _, d := range view.Nodes[i].Disks {
			if view.Nodes[i].State == gossip.Alive && d.Writable && d.Free >= eggs.MaxBlock && !closed[uint64(d.ID)] {
				working[d.Class]++
			}
		}
	}
	for class := range awaited {
		_, fits := eggs.Parity{D: 1, P: 1}.Fit(working[class])
		awaited[class] = !fits
	}
	return awaited
}
