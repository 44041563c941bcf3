package health

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// DiskSpace is the raw space of the disks that are served.
type DiskSpace struct {
	Count    int    `json:"count"`
	Capacity uint64 `json:"capacity_bytes"`
	Free     uint64 `json:"free_bytes"`
}

// DiskSpaceOf sums the disks of the live nodes.
func DiskSpaceOf(routes *wire.Routes) (s DiskSpace) {
	alive := map[eggs.NodeID]bool{}
	for _, n := range routes.Nodes {
		alive[eggs.NodeID(n.Id)] = n.Alive
	}
	for _, d := range routes.Disks {
		if alive[eggs.NodeID(d.Node)] {
			s.Count, s.Capacity, s.Free = s.Count+1, s.Capacity+d.Capacity, s.Free+min(d.Free, d.Capacity)
		}
	}
	return s
}
