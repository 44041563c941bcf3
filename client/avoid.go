package client

import (
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

// How long a disk is avoided after it failed. Longer and a disk that came back is not used; shorter and each stream
// finds out anew.
const (
	avoidUnreachable = 5 * time.Second  // its node restarts, or gossip says soon that it is dead
	avoidStalled     = 30 * time.Second // it hangs, and a restart does not help
	avoidFull        = 60 * time.Second // the collector has to free space first
	avoidReading     = 5 * time.Second  // a rebuild costs D reads instead of one
	avoidSlowMost    = 60 * time.Second // a slow disk is tried after 5, 10, 20 … seconds, and then so often
)

// Limits of avoiding slow disks.
const (
	slowAfter   = 3  // times in a row that others were faster
	slowOfNodes = 16 // of so many nodes, those of one may have slow disks that are avoided: others do their work
)

// badDisks remembers which disks are avoided, and until when.
type badDisks struct {
	times diskTimes

	mu    sync.Mutex
	write map[eggs.DiskID]time.Time
	read  map[eggs.DiskID]*readMark
	marks atomic.Int32 // len(read), for those that need not know more
}

// readMark is why and until when reads avoid a disk. After that one read tries it, and the others wait for how that
// goes.
type readMark struct {
	until  time.Time
	slow   time.Duration // how long it was last avoided for being slow; 0: it was out of reach
	trying bool
}

func (b *badDisks) markWrite(d eggs.DiskID, until time.Time) {
	if b.write == nil {
		b.write = make(map[eggs.DiskID]time.Time)
	}
	if b.write[d].Before(until) {
		b.write[d] = until
	}
}

func (b *badDisks) markRead(d eggs.DiskID, m readMark) {
	if b.read == nil {
		b.read = make(map[eggs.DiskID]*readMark)
	}
	b.read[d] = &m
	b.marks.Store(int32(len(b.read)))
}

func (b *badDisks) unmarkRead(d eggs.DiskID) {
	delete(b.read, d)
	b.marks.Store(int32(len(b.read)))
}

// avoidWrite has new blocks avoid a disk for a while. How long depends on the error.
func (b *badDisks) avoidWrite(d eggs.DiskID, err error) {
	keep := avoidUnreachable
	switch {
	case eggs.KindOf(err) == eggs.NoSpace:
		keep = avoidFull
	case eggs.KindOf(err) != eggs.Unavailable || stalled(err):
		keep = avoidStalled
	}
	b.mu.Lock()
	b.markWrite(d, time.Now().Add(keep))
	b.mu.Unlock()
}

// avoidSlowWrite has new blocks avoid a disk for a while that takes much longer than others.
func (b *badDisks) avoidSlowWrite(d eggs.DiskID) {
	b.mu.Lock()
	b.markWrite(d, time.Now().Add(avoidStalled))
	b.mu.Unlock()
}

// nodeUp ends the avoidance of a node's disks, since the node is alive again.
func (b *badDisks) nodeUp(m *rpc.Map, node eggs.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, d := range m.Routes.Disks {
		id := eggs.DiskID(d.Id)
		if eggs.NodeID(d.Node) == node {
			delete(b.write, id)
			b.unmarkRead(id)
		}
	}
}

// avoidRead has reads avoid a disk that is out of reach for a while, as long as there are enough others.
func (b *badDisks) avoidRead(d eggs.DiskID) {
	b.mu.Lock()
	b.markRead(d, readMark{until: time.Now().Add(avoidReading)})
	b.mu.Unlock()
}

// readOK ends the avoidance of a disk that was read from in time.
func (b *badDisks) readOK(d eggs.DiskID) {
	if lost := &b.times.of(d).lost; lost.Load() > 0 {
		lost.Store(0)
	}
	if b.marks.Load() > 0 {
		b.mu.Lock()
		b.unmarkRead(d)
		b.mu.Unlock()
	}
}

// overtaken notes that others have answered instead of a disk, though they were asked later. When that has become a
// habit, reads avoid the disk for a while, as long as few nodes have such disks.
func (c *Client) overtaken(d eggs.DiskID) {
	b := &c.badDisks
	lost := b.times.of(d).lost.Add(1)
	cluster, now := c.rpc.Map(), time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	keep := avoidReading
	switch m := b.read[d]; {
	case m != nil && !m.trying && now.Before(m.until), m == nil && lost < slowAfter:
		return
	case m != nil:
		keep = min(max(2*m.slow, avoidReading), avoidSlowMost)
	}
	nodes := make(map[uint64]bool)
	for id, m := range b.read {
		if disk := cluster.Disk(id); disk != nil && m.slow > 0 && now.Before(m.until) {
			nodes[disk.Node] = true
		}
	}
	if disk := cluster.Disk(d); disk != nil {
		delete(nodes, disk.Node)
	}
	if len(nodes) >= max(1, len(cluster.Routes.Nodes)/slowOfNodes) {
		return
	}
	b.markRead(d, readMark{until: now.Add(keep), slow: keep})
	c.log.Info("a disk is slow, reads avoid it", "disk", d, "for", keep)
}

// unwritable lists the disks that new blocks avoid.
func (b *badDisks) unwritable() []eggs.DiskID {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []eggs.DiskID
	for d, t := range b.write {
		if time.Now().After(t) {
			delete(b.write, d)
			continue
		}
		out = append(out, d)
	}
	return out
}

// unreadable reports whether reads avoid a disk. When its time is over they still do while one tries it, unless none
// has come to do so.
func (b *badDisks) unreadable(d eggs.DiskID) bool {
	if b.marks.Load() == 0 {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.read[d]
	return m != nil && time.Since(m.until) < avoidReading
}

// tries reports whether a read is to try a disk that is avoided. That is one read each time that a while is over.
func (b *badDisks) tries(d eggs.DiskID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	m, now := b.read[d], time.Now()
	if m != nil && now.Before(m.until) {
		return false
	}
	if m != nil {
		m.trying, m.until = true, now.Add(avoidReading)
	}
	return true
}

// avoidNode avoids all disks behind an address that does not answer. Otherwise the next choice would only find the
// neighbours of the disk that failed.
func (c *Client) avoidNode(addr string) {
	cluster := c.rpc.Map()
	until := time.Now().Add(avoidUnreachable)
	c.badDisks.mu.Lock()
	defer c.badDisks.mu.Unlock()
	for _, d := range cluster.Routes.Disks {
		id := eggs.DiskID(d.Id)
		if n := cluster.Node(eggs.NodeID(d.Node)); n != nil && n.Address == addr {
			c.badDisks.markWrite(id, until)
			c.badDisks.markRead(id, readMark{until: until})
		}
	}
}

// certOf returns which disk a certificate is for.
func certOf(c *wire.Certificate) eggs.DiskID { return eggs.DiskID(c.Disk) }
