package restore

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/singleflight"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/datadir"
)

// adopter decides which disks of other clusters a node of a restored cluster takes over.
type adopter struct {
	ctx     context.Context
	prober  Prober
	event   datadir.EventFunc
	cluster eggs.ClusterID
	lineage *datadir.Lineage
	others  []string           // addresses of the lineage, without this node's
	served  []string           // ids of the disks that this node had before this start
	probes  singleflight.Group // disks are opened at the same time
}

// DiskAdopter returns disk.Options.Adopt for a node, or nil if it adopts no disks. id is its identity before it opens
// them. The function fails if it would adopt a disk while a related cluster still runs.
func DiskAdopter(
	ctx context.Context, id *datadir.Identity, p Prober, event datadir.EventFunc,
) func(disk.Identity) (bool, error) {
	if id.Lineage == nil || id.Lineage.Drill {
		return nil
	}
	a := &adopter{ctx: ctx, prober: p, event: event, cluster: id.ClusterID(), lineage: id.Lineage}
	a.others = slices.DeleteFunc(slices.Clone(id.Lineage.Addresses), func(addr string) bool {
		return addr == id.Advertised()
	})
	for _, d := range slices.Concat(id.Disks, id.Absent) {
		a.served = append(a.served, d.ID)
	}
	return a.adopt
}

// adopt accepts a disk of an ancestor, and one that the backup names: that may belong to an earlier restore by now. It
// does not take back a disk that a later restore has taken from this node.
func (a *adopter) adopt(d disk.Identity) (bool, error) {
	if !a.lineage.Inherits(d) || slices.Contains(a.served, d.Disk.String()) {
		return false, nil
	}
	_, err, _ := a.probes.Do("", func() (any, error) {
		return nil, checkRelativesStopped(a.ctx, a.prober, a.lineage, a.cluster, a.others)
	})
	if err == nil {
		a.event("info", fmt.Sprintf("adopting disk %s from cluster %s", d.Disk, d.Cluster))
		return true, nil
	}
	return false, &eggs.Error{Op: "node.AdoptDisk", Name: d.Disk.String(), Err: fmt.Errorf(
		"%w; the disk was not changed: stop those nodes and try again", err)}
}
