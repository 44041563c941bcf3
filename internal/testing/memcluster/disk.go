package memcluster

import (
	"bytes"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/erasure"
)

// Disk is one block service.
type Disk struct {
	ID    eggs.DiskID
	Node  *Node
	w     *World
	class uint8

	mu      sync.Mutex
	blocks  map[eggs.BlockID]*block
	gone    map[eggs.BlockID]bool // erased
	err     error                 // the answer to every request, if set
	busy    int                   // so many more requests are answered with Busy
	stall   bool                  // neither reads nor answers
	slow    time.Duration         // before each answer
	perPut  time.Duration         // in addition, for each block that a request stores
	discard bool                  // acknowledges blocks without storing them
	gets    int
	streams int
	syncs   int

	queue      time.Duration // before a background request is admitted
	saturated  time.Duration
	background int // such requests so far
}

type block struct {
	data, pages []byte
	written     time.Time
}

// Disks returns all disks.
func (w *World) Disks() []*Disk { return w.order }

// Disk returns one disk.
func (w *World) Disk(id eggs.DiskID) *Disk { return w.disks[id] }

// Blocks returns how many blocks all disks hold.
func (w *World) Blocks() (n int) {
	for _, d := range w.order {
		n += d.Len()
	}
	return n
}

// BlockBytes returns the size of the blocks of all disks.
func (w *World) BlockBytes() (n int) {
	for _, d := range w.order {
		d.mu.Lock()
		for _, b := range d.blocks {
			n += len(b.data)
		}
		d.mu.Unlock()
	}
	return n
}

// Len returns how many blocks the disk holds.
func (d *Disk) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.blocks)
}

// Syncs returns how many requests have stored blocks.
func (d *Disk) Syncs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

// StreamGets returns how many of Gets asked the disk to read ahead.
func (d *Disk) StreamGets() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.streams
}

// Gets returns how many reads the disk was asked for, without those that stalled.
func (d *Disk) Gets() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.gets
}

// Queue has each request of repair or scrub wait so long before it is admitted.
func (d *Disk) Queue(wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.queue = wait
}

// Saturate has each request of a client wait for so long, as behind those of other clients.
func (d *Disk) Saturate(wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.saturated = wait
}

// Background returns how many requests of repair or scrub the disk got.
func (d *Disk) Background() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.background
}

// Fail has the disk answer every request with err, or work again if err is nil.
func (d *Disk) Fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

// Busy has the disk answer its next n requests with Busy, and close their connections.
func (d *Disk) Busy(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.busy = n
}

// BusyLeft returns how many more requests the disk answers with Busy.
func (d *Disk) BusyLeft() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.busy
}

// takeBusy returns the answer of a disk that is still busy, or nil.
func (d *Disk) takeBusy() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.busy == 0 {
		return nil
	}
	d.busy--
	return eggs.E("memcluster.Block", eggs.Busy, "too many requests are in progress")
}

// Stall has the disk not answer at all, or answer again.
func (d *Disk) Stall(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stall = on
}

// Slow has each read and write take so much longer.
func (d *Disk) Slow(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = by
}

// SlowPuts makes each block of a request take that long, as on a disk whose bandwidth is the limit.
func (d *Disk) SlowPuts(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.perPut = by
}

// wait waits as long as Slow says. mu is not held.
func (d *Disk) wait() {
	d.mu.Lock()
	by := d.slow
	d.mu.Unlock()
	if by == 0 {
		return
	}
	backoff.Sleep(d.w.ctx, by)
}

// Discard has the disk acknowledge blocks without checking or storing them, so that they take no memory.
func (d *Disk) Discard() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.discard = true
}

// Lose deletes all blocks.
func (d *Disk) Lose() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.blocks = make(map[eggs.BlockID]*block)
}

// FlipBit damages one page of a block.
func (d *Disk) FlipBit(id eggs.BlockID, offset int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	b := *d.blocks[id]
	b.data = bytes.Clone(b.data)
	b.data[offset] ^= 1
	d.blocks[id] = &b
}

// Corrupt flips a bit in each page of all blocks. With seal, the checksums of the pages fit the wrong bytes, and only
// the checksum of the block shows the fault.
func (d *Disk) Corrupt(seal bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, old := range d.blocks {
		b := *old
		b.data = bytes.Clone(old.data)
		for at := 0; at < len(b.data); at += eggs.PageSize {
			b.data[at+17] ^= 4
		}
		if seal {
			b.pages = erasure.PageCRCs(nil, b.data)
		}
		d.blocks[id] = &b
	}
}
