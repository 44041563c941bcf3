package node

import (
	"encoding/binary"
	"hash/fnv"
	"os"
	"sync"

	"eggsfs/blockd"
	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/wire"
)

// bootID identifies the running kernel, within which a disk.Backing.Pool is unique. It is empty if unknown.
var bootID = sync.OnceValue(func() []byte {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return id
})

// volumeID returns the gossip.DiskInfo.Volume of a pool of this machine.
func volumeID(pool uint64) uint64 {
	if len(bootID()) == 0 {
		return 0
	}
	h := fnv.New64a()
	h.Write(bootID())
	h.Write(binary.LittleEndian.AppendUint64(nil, pool))
	return h.Sum64()
}

// diskInfo returns what gossip says about a disk that is served.
func diskInfo(blocks *blockd.Server, d *wire.DiskStatus) gossip.DiskInfo {
	info := gossip.DiskInfo{
		ID: eggs.DiskID(d.Id), Class: uint8(d.Class), Capacity: d.Capacity, Free: d.Free, Writable: d.Writable,
		ReadOnly: d.ReadOnly != "", Hung: d.HungNs > 0 && d.ReadOnly == "", Seeks: d.Seeks, Headroom: d.Headroom,
	}
	if d.Capacity > 0 {
		info.Volume = volumeID(blocks.Backing(info.ID).Pool)
	}
	return info
}

// shareSpace tells the block service which disks have a share of its file systems, so that the sum over all disks of
// the cluster counts each byte once: those of other nodes do, and retired ones don't. A node that is down keeps its
// share, since its last report still counts.
func shareSpace(blocks *blockd.Server, me eggs.NodeID, view *gossip.View, facts *wire.Facts) {
	retired := map[eggs.DiskID]bool{}
	for _, f := range facts.GetDisks() {
		if f.Retired {
			retired[eggs.DiskID(f.Id)] = true
			blocks.Retire(eggs.DiskID(f.Id))
		}
	}
	foreign := map[uint64]int{}
	for i := range view.Nodes {
		for _, d := range view.Nodes[i].Disks {
			if view.Nodes[i].ID != me && !retired[d.ID] {
				foreign[d.Volume]++
			}
		}
	}
	delete(foreign, 0)
	blocks.SetForeignDirs(func(pool uint64) int { return foreign[volumeID(pool)] })
}
