package sim

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// disksPerNode is enough for spans of six blocks on different disks, while some disks fail.
const disksPerNode = 3

// disk is a block service without bytes. It keeps each block's certificate, and marks and tombstones as package blockd
// does.
type disk struct {
	w    *World
	id   eggs.DiskID
	node int
	dead atomic.Bool // some node knew that it is retired; others may learn it later

	mu     sync.Mutex
	blocks map[eggs.BlockID]auth.BlockCert
	marks  map[eggs.ShardID]uint64
	tombs  map[eggs.BlockID]bool
	gone   map[eggs.BlockID]bool // all blocks that it ever confirmed as erased
}

func newDisk(w *World, node, n int) *disk {
	return &disk{
		w: w, id: eggs.DiskID(0xd00 + 16*node + n), node: node,
		blocks: map[eggs.BlockID]auth.BlockCert{}, marks: map[eggs.ShardID]uint64{},
		tombs: map[eggs.BlockID]bool{}, gone: map[eggs.BlockID]bool{},
	}
}

func (w *World) disk(id eggs.DiskID) *disk {
	for _, d := range w.disks {
		if d.id == id {
			return d
		}
	}
	return nil
}

func certOf(c *wire.Certificate) auth.BlockCert {
	return auth.BlockCert{
		Disk: eggs.DiskID(c.Disk), Block: eggs.BlockID(c.Block), Size: c.Size, CRC: c.Crc, Mark: c.Mark,
	}
}

// onDisk sends a request to a disk. Some disks answer slowly.
func onDisk[T any](ctx context.Context, w *World, from uint64, verb uint64, c *wire.Certificate,
	do func(d *disk) (T, error),
) (T, error) {
	name := w.seed.of(from, 'd', verb, c.Disk, c.Block, uint64(w.now()))
	return deliver(ctx, w, name, func() (T, error) {
		if w.faultsOn() && w.seed.one(30, name, 9) {
			time.Sleep(w.seed.between(0, 5*time.Second, name, 10))
		}
		return do(w.disk(eggs.DiskID(c.Disk)))
	})
}

// putBlock writes a block and returns the disk's proof.
func (w *World) putBlock(ctx context.Context, from uint64, c *wire.Certificate) (*wire.Proof, error) {
	return onDisk(ctx, w, from, 1, c, func(d *disk) (*wire.Proof, error) { return d.put(c) })
}

func (d *disk) put(c *wire.Certificate) (*wire.Proof, error) {
	cert := certOf(c)
	check := d.w.key.Blocks().CheckWrite
	if c.Open {
		check = d.w.key.Blocks().CheckOpen
	}
	if !check(cert, c.Mac) {
		return nil, eggs.E("sim.Put", eggs.Permission, "wrong certificate")
	}
	if d.w.retired(d.id) {
		return nil, eggs.E("sim.Put", eggs.Unavailable, "the disk is gone")
	}
	d.mu.Lock()
	stale := uint64(cert.Block) < d.marks[cert.Block.Shard()] || d.tombs[cert.Block]
	back := !stale && d.gone[cert.Block]
	if !stale {
		d.blocks[cert.Block] = cert
	}
	d.mu.Unlock()
	switch {
	case back:
		d.w.fault(22, "disk %v has block %v again, which it had erased", d.id, cert.Block)
	case stale && d.w.wanted(cert.Block):
		d.w.fault(45, "disk %v refuses block %v, whose span waits for it", d.id, cert.Block)
	case stale:
		return nil, eggs.E("sim.Put", eggs.Stale, "the write comes too late")
	}
	return &wire.Proof{Disk: c.Disk, Block: c.Block, Mac: d.w.key.Blocks().WriteProof(cert)}, nil
}

// erase removes a block permanently.
func (d *disk) erase(c *wire.Certificate) (*wire.Proof, error) {
	cert := certOf(c)
	if !d.w.key.Blocks().CheckErase(cert, c.Mac) {
		return nil, eggs.E("sim.Erase", eggs.Permission, "wrong certificate")
	}
	if d.w.retired(d.id) {
		return nil, eggs.E("sim.Erase", eggs.Unavailable, "the disk is gone")
	}
	shard := cert.Block.Shard()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.marks[shard] = max(d.marks[shard], cert.Mark)
	for id := range d.tombs {
		if id.Shard() == shard && uint64(id) < d.marks[shard] {
			delete(d.tombs, id)
		}
	}
	if uint64(cert.Block) >= d.marks[shard] {
		d.tombs[cert.Block] = true
	}
	delete(d.blocks, cert.Block)
	d.gone[cert.Block] = true
	return &wire.Proof{Disk: c.Disk, Block: c.Block, Mac: d.w.key.Blocks().EraseProof(cert)}, nil
}

// has reports whether the disk holds a block with these bytes.
func (d *disk) has(c auth.BlockCert) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	b, ok := d.blocks[c.Block]
	return ok && b.CRC == c.CRC && b.Size == c.Size
}

// retired reports whether any node knows or knew that a disk is retired. From then on the disk does not answer.
func (w *World) retired(d eggs.DiskID) bool {
	for _, n := range w.nodes {
		n.Retired(d)
	}
	return w.disk(d).dead.Load()
}

// wanted reports whether a block belongs to a span that is being written, or to a free slot of a block lease.
func (w *World) wanted(b eggs.BlockID) bool {
	found := leasedBlocks(w.group(b.Shard().Group()).now(), b.Shard())[b]
	w.eachSpan(w.group(b.Shard().Group()).now(), func(s storedSpan) {
		for _, x := range s.blocks() {
			found = found || s.state == wire.SpanState_DIRTY && x.Id == uint64(b)
		}
	})
	return found
}
