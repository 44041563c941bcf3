package client

import (
	"slices"

	"eggsfs/eggs"
)

// avoided lists the disks that the span should not use: those that have failed, and as many of the busy and the slow
// ones as it can spare. A wide span can spare fewer than the one that has found them slow.
func (u *spanUpload) avoided(busy ...eggs.DiskID) []eggs.DiskID {
	spared := u.file.c.blocks.Unwritable()
	for _, d := range slices.Concat(busy, u.file.c.blocks.SlowToWrite()) {
		if more := append(spared, d); !slices.Contains(spared, d) && u.canSpare(more...) {
			spared = more
		}
	}
	return spared
}

// canSpare reports whether the span can avoid some disks without more blocks in any failure domain or on any node.
func (u *spanUpload) canSpare(disks ...eggs.DiskID) bool {
	cluster := u.file.c.rpc.Map()
	avoid := append(u.file.c.blocks.Unwritable(), disks...)
	domains, nodes := map[string]int{}, map[uint64]int{}
	for _, d := range cluster.Routes.Disks {
		id := eggs.DiskID(d.Id)
		if !cluster.Reachable(id) || !u.fits(d) {
			continue
		}
		left := 1
		if slices.Contains(avoid, id) {
			left = 0
		}
		domains[d.Domain] += left
		nodes[d.Node] += left
	}
	blocks := u.enc.Layout.Parity.Blocks()
	return spreadsEvenly(blocks, domains) && spreadsEvenly(blocks, nodes)
}

// spreadsEvenly reports whether groups with so many disks take the blocks, if none gets more than an even share.
func spreadsEvenly[K comparable](blocks int, disks map[K]int) bool {
	places := 0
	for _, n := range disks {
		places += min(n, (blocks+len(disks)-1)/len(disks))
	}
	return places >= blocks
}
