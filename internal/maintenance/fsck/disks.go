package fsck

import (
	"context"
	"maps"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

const (
	// maxListers is how many disks are listed at a time. Each has a page of 2,000 blocks in memory, some 200 KB.
	maxListers = 256
	// maxCarried bounds the blocks of later shards that are kept from the pages of all disks, 16 bytes each. They save
	// a small cluster a request for each disk and shard.
	maxCarried = 1 << 19
)

// disks are all disks that hold, or should hold, blocks. They are listed after one snapshot, and serve only for that.
type disks struct {
	k       *check
	by      map[uint64]*disk
	list    func(ctx context.Context, d eggs.DiskID, after eggs.BlockID, limit int) ([]*wire.BlockInfo, bool, error)
	listers int
}

// disk lists the blocks of one disk in the order of shards.
type disk struct {
	diskResult
	id      uint64
	retired bool // blocks that it lacks are no fault as long as parity replaces them
	absent  bool // it need not be listed once no file needs it
	served  bool // a node that is alive serves it
	listed  []listedBlock
	last    eggs.BlockID // the listing continues after it
	ended   bool
}

type listedBlock struct {
	id   eggs.BlockID
	size uint32
}

// openDisks prepares the disks for the shards that are left.
func (k *check) openDisks(facts *wire.Facts, routes *wire.Routes) *disks {
	d := &disks{k: k, by: map[uint64]*disk{}, list: blocks.New(k.c).ListBlocks, listers: maxListers}
	var last eggs.BlockID
	if k.state.Next > 0 {
		last = eggs.MakeBlockID(eggs.ShardID(k.state.Next-1), 1<<56-1)
	}
	for _, f := range facts.GetDisks() {
		d.by[f.Id] = &disk{id: f.Id, retired: f.Retired, absent: f.Absent, last: last}
	}
	alive := map[uint64]bool{}
	for _, n := range routes.GetNodes() {
		alive[n.Id] = n.Alive
	}
	for _, r := range routes.GetDisks() {
		if disk := d.by[r.Id]; disk != nil {
			disk.served = alive[r.Node]
		}
	}
	for id, result := range k.state.Disks {
		if result != nil {
			d.get(id).diskResult = *result
		}
	}
	return d
}

func (d *disks) get(id uint64) *disk {
	if d.by[id] == nil {
		d.by[id] = &disk{id: id, Error: "the cluster does not know this disk"}
	}
	return d.by[id]
}

// listShard adds disk, id and size of the shard's blocks on all disks to found. It has to be called for one shard after
// another, in order.
func (d *disks) listShard(ctx context.Context, s eggs.ShardID, found *spill.Sorter) {
	var mu sync.Mutex
	var all sync.WaitGroup
	turns := make(chan struct{}, d.listers)
	for _, disk := range d.by {
		turns <- struct{}{}
		all.Go(func() {
			defer func() { <-turns }()
			d.listDisk(ctx, disk, s, func(blocks []listedBlock) {
				mu.Lock()
				defer mu.Unlock()
				for _, b := range blocks {
					if b.id.Shard() == s {
						found.Add(spill.Record{disk.id, uint64(b.id), uint64(b.size)})
					}
				}
			})
		})
	}
	all.Wait()
}

// listDisk passes the blocks of a disk to add, up to the last one of a shard.
func (d *disks) listDisk(ctx context.Context, disk *disk, s eggs.ShardID, add func([]listedBlock)) {
	for disk.Error == "" && (disk.served || !disk.retired) && d.k.temp.Err() == nil {
		n := 0
		for n < len(disk.listed) && disk.listed[n].id.Shard() <= s {
			n++
		}
		add(disk.listed[:n])
		if disk.listed = disk.listed[n:]; len(disk.listed) > 0 || disk.ended {
			break
		}
		var page []*wire.BlockInfo
		// A disk that was served when the snapshot was taken may be back after its node's restart.
		err := d.k.persist(ctx, func(error) bool { return disk.served }, func() (err error) {
			page, disk.ended, err = d.list(ctx, eggs.DiskID(disk.id), disk.last, 0)
			return err
		})
		if err != nil {
			disk.Error = err.Error()
		}
		disk.listed, disk.ended = make([]listedBlock, len(page)), disk.ended || len(page) == 0
		for i, b := range page {
			disk.listed[i], disk.last = listedBlock{eggs.BlockID(b.Id), b.Size}, eggs.BlockID(b.Id)
		}
	}
	if most := max(maxCarried/len(d.by), 1); len(disk.listed) > most {
		disk.listed, disk.last, disk.ended = disk.listed[:most], disk.listed[most-1].id, false
	}
	disk.listed = append([]listedBlock(nil), disk.listed...) // frees the rest of the page
}

// saveResults puts into the check's state what could not be compared so far.
func (d *disks) saveResults() {
	d.k.state.Disks = map[uint64]*diskResult{}
	for id, disk := range d.by {
		if result := disk.diskResult; result != (diskResult{}) {
			d.k.state.Disks[id] = &result
		}
	}
}

// finish repairs the missing blocks, and notes which disks could not be checked.
func (d *disks) finish(ctx context.Context) {
	d.k.rebuild(ctx)
	leaving := 0
	for _, id := range slices.Sorted(maps.Keys(d.by)) {
		switch disk := d.by[id]; {
		case disk.retired && !disk.Unjudged:
			leaving += disk.Skipped
		case disk.absent && !disk.served && !disk.Unjudged:
			d.k.note("disk %v is absent, and no file needs it", eggs.DiskID(id))
		case disk.Error != "":
			d.k.unchecked("disk %v, which should hold %d blocks or more: %v", eggs.DiskID(id), disk.Skipped, disk.Error)
		default:
			d.k.report.Disks++
		}
	}
	if leaving > 0 {
		d.k.note("%d blocks are on retired disks; keep these disks until the nodes have rebuilt them elsewhere",
			leaving)
	}
	if n := d.k.state.Unbalanced; n > 0 {
		d.k.note("%d spans crowd a failure domain; the nodes spread them", n)
	}
}
