package node

import (
	"fmt"
	"slices"

	"golang.org/x/sync/singleflight"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// adopter decides which disks of other clusters a node of a restored cluster takes over.
type adopter struct {
	n       *Node
	cluster eggs.ClusterID
	lineage *lineage
	others  []string           // addresses of the lineage, without this node's
	served  []string           // ids of the disks that this node had before this start
	probes  singleflight.Group // disks are opened at the same time
}

// diskAdopter returns disk.Options.Adopt for this node.
func (n *Node) diskAdopter() func(disk.Identity) (bool, error) {
	id := n.identity
	if id.Lineage == nil || id.Lineage.Drill {
		return nil
	}
	a := &adopter{n: n, cluster: id.cluster(), lineage: id.Lineage}
	a.others = slices.DeleteFunc(slices.Clone(id.Lineage.Addresses), func(addr string) bool {
		return addr == id.advertised()
	})
	for _, d := range slices.Concat(id.Disks, id.Absent) {
		a.served = append(a.served, d.ID)
	}
	return a.adopt
}

// adopt accepts a disk of an ancestor, and one that the backup names: that may belong to an earlier restore by now. It
// does not take back a disk that a later restore has taken from this node.
func (a *adopter) adopt(d disk.Identity) (bool, error) {
	inherited := slices.Contains(a.lineage.Ancestors, d.Cluster.String()) ||
		slices.Contains(a.lineage.Disks, d.Disk.String())
	if !inherited || slices.Contains(a.served, d.Disk.String()) {
		return false, nil
	}
	_, err, _ := a.probes.Do("", func() (any, error) {
		return nil, a.n.checkRelativesStopped(a.lineage, a.cluster, a.others)
	})
	if err == nil {
		a.n.events.add("info", fmt.Sprintf("adopting disk %s from cluster %s", d.Disk, d.Cluster))
		return true, nil
	}
	err = &eggs.Error{Op: "node.AdoptDisk", Name: d.Disk.String(), Err: fmt.Errorf(
		"%w; the disk was not changed: stop those nodes and try again", err)}
	select {
	case <-a.n.serving:
	default:
		a.n.fail(err) // a node that starts must not report ready without its disks
	}
	return false, err
}
