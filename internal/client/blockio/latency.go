package blockio

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// When a read is hedged.
const (
	minHedgeDelay     = 10 * time.Millisecond  // a busy machine pauses for this long by itself
	hedgeFactor       = 3                      // the hedge delay is this multiple of the disk's p95 latency
	initialHedgeDelay = 500 * time.Millisecond // until there are minSamples
	minSamples        = 64                     // reads of one size class
	outlierFactor     = 4                      // caps a disk's p95 at this multiple of its span's median
	recentReads       = 16                     // reads that decide whether all disks are slow
	largeHedge        = 16 << 20               // bytes; a client runs one larger reconstruction at a time as a hedge
)

// sizeClasses is the number of read sizes with separate estimates: up to 16 KiB, 128 KiB, 1 MiB, and larger.
const sizeClasses = 4

func sizeClass(n uint32) (class int) {
	for limit := uint32(16 << 10); n > limit && class < sizeClasses-1; limit *= 8 {
		class++
	}
	return class
}

// latencies estimates the read latency of each disk. Updates take no lock, so one of two concurrent samples may be
// lost.
type latencies struct {
	all        diskLatency   // of all disks together, for disks without samples
	recent     atomic.Int32  // among recent reads: those within the p95, minus the others
	largeHedge atomic.Bool   // one is running
	fixed      time.Duration // replaces the measured delays; see SetFixedDelay

	mu    sync.Mutex // held to add a disk
	disks atomic.Pointer[map[eggs.DiskID]*diskLatency]
}

// diskLatency is the estimate for one disk.
type diskLatency struct {
	reads [sizeClasses]p95
	lost  atomic.Int32 // hedges lost in a row
}

// of returns the estimate for a disk, and creates it if necessary.
func (t *latencies) of(d eggs.DiskID) *diskLatency {
	if m := t.disks.Load(); m != nil && (*m)[d] != nil {
		return (*m)[d]
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	next := make(map[eggs.DiskID]*diskLatency)
	if m := t.disks.Load(); m != nil {
		if known := (*m)[d]; known != nil {
			return known
		}
		maps.Copy(next, *m)
	}
	next[d] = &diskLatency{}
	t.disks.Store(&next)
	return next[d]
}

// observe records a read of n bytes.
func (t *latencies) observe(d eggs.DiskID, n uint32, took time.Duration) {
	class := sizeClass(n)
	t.all.reads[class].observe(took)
	change := int32(1)
	if !t.of(d).reads[class].observe(took) {
		change = -1
	}
	if now := t.recent.Load() + change; now <= recentReads && now >= -recentReads {
		t.recent.Add(change)
	}
}

// minDelay is the lower bound of the hedge delay.
func (t *latencies) minDelay() time.Duration { return cmp.Or(t.fixed, minHedgeDelay) }

// allSlow reports whether most recent reads exceeded their p95. Then the machine or the cluster is overloaded, and
// hedging would make it worse.
func (t *latencies) allSlow() bool { return t.recent.Load() < 0 }

// known reports whether there are enough samples of reads of n bytes.
func (t *latencies) known(n uint32) bool { return t.all.reads[sizeClass(n)].n.Load() >= minSamples }

// hedgeDelay returns the time after which a read of n bytes from d, one of a span's disks, is hedged. It returns 0 if
// there are too few samples.
func (t *latencies) hedgeDelay(d eggs.DiskID, span []eggs.DiskID, n uint32) time.Duration {
	class := sizeClass(n)
	all := &t.all.reads[class]
	if !t.known(n) {
		return 0
	}
	var known []int64
	for _, other := range span {
		if ns := t.of(other).reads[class].ns.Load(); ns > 0 {
			known = append(known, ns)
		}
	}
	typical := all.ns.Load()
	if len(known) > 0 {
		slices.Sort(known)
		typical = known[(len(known)-1)/2]
	}
	if primary := t.of(d).reads[class].ns.Load(); primary > 0 {
		typical = min(primary, outlierFactor*typical)
	}
	return max(minHedgeDelay, hedgeFactor*time.Duration(typical))
}

// p95 is a running estimate of the 95th percentile of latency. A longer sample raises it by an eighth, and any other
// lowers it by a nineteenth of that.
type p95 struct {
	ns atomic.Int64  // 0: unknown
	n  atomic.Uint32 // samples so far, up to minSamples
}

// observe records a sample, and reports whether it was within the estimate. A young estimate is still near its first
// sample, which half of all reads exceed. It gets the margin of a hedge.
func (u *p95) observe(took time.Duration) bool {
	old, now := u.ns.Load(), max(int64(took), 1)
	young := u.n.Load() < minSamples
	if young {
		u.n.Add(1)
	}
	switch {
	case old == 0:
		u.ns.Store(now)
	case now > old:
		u.ns.Store(old + old/8 + 1)
		return young && now <= hedgeFactor*old
	default:
		u.ns.Store(old - old/(8*19))
	}
	return true
}

// StallDelay returns how long to wait before a write counts as stalled. That is d, except in tests.
func (c *Client) StallDelay(d time.Duration) time.Duration { return cmp.Or(c.latency.fixed, d) }
