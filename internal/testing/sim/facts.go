package sim

import (
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// setUpCluster names the cluster and enrols nodes and disks.
func (c *actor) setUpCluster() {
	c.putFact(&wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{Id: 1, Replicas: nodes}}})
	for i := range c.w.nodes {
		c.putFact(&wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{Node: &wire.NodeFact{
			Id: uint64(2 + i), Address: domainOf(i), Domain: domainOf(i), Protocol: wire.MaxVersion,
		}}}})
	}
	for _, d := range c.w.disks {
		c.putFact(&wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
			Disk: &wire.DiskFact{Id: uint64(d.id), Node: uint64(2 + d.node)},
		}}})
	}
}

func (c *actor) putFact(r *wire.CdcRequest) {
	_, err := c.CDC(c.w.ctx, r)
	c.checkError("a fact", err)
}

// The bits of PutDisk.mask.
const (
	diskDrains  = 2
	diskRetired = 4
)

// retireDisks drains one disk after some time, and retires another while files are written. Then it tries to bring the
// retired one back, which must fail.
func (c *actor) retireDisks() {
	var d *disk
	for _, mask := range []uint32{diskDrains, diskRetired} {
		if !backoff.Sleep(c.w.ctx, c.w.seed.between(0, 4*time.Second, 'D', c.next())) {
			return
		}
		d = pick(c.stream, c.w.disks)
		c.putFact(&wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
			Disk: &wire.DiskFact{
				Id: uint64(d.id), Node: uint64(2 + d.node), Draining: mask == diskDrains, Retired: mask == diskRetired,
			},
			Mask: mask,
		}}})
	}
	gone := c.w.retired(d.id) // else the answer was lost, and perhaps the request
	_, err := c.CDC(c.w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
		Disk: &wire.DiskFact{Id: uint64(d.id), Node: uint64(2 + d.node)}, Mask: diskDrains | diskRetired,
	}}})
	if err == nil && gone {
		c.w.fault(42, "disk %v was retired, and is taken back", d.id)
	}
}
