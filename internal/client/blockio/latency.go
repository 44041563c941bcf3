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

// When a read is hedged, and the budget for hedging.
const (
	minHedgeDelay     = 10 * time.Millisecond  // a busy machine pauses for this long by itself
	hedgeFactor       = 3                      // the hedge delay is this multiple of the disk's p95 latency
	initialHedgeDelay = 500 * time.Millisecond // until there are minSamples
	minSamples        = 64                     // reads of one size class
	outlierFactor     = 4                      // caps a disk's p95 at this multiple of its span's median
	recentReads       = 16                     // reads that decide whether all disks are slow
	budgetRatio       = 20                     // reads that pay for one extra read: at most 5 % more load
	hedgeBurst        = 32                     // extra reads in a burst, per size class: three reconstructions of 10+4
	largeHedge        = 16 << 20               // bytes; a client runs one larger reconstruction at a time as a hedge
	relocateBurst     = 4                      // spans that may be relocated in a burst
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
	all         diskLatency  // of all disks together, for disks without samples
	recent      atomic.Int32 // among recent reads: those within the p95, minus the others
	hedges      [sizeClasses]budget
	relocations budget
	largeHedge  atomic.Bool   // one is running
	fixed       time.Duration // replaces the measured delays; see SetFixedDelay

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
	t.hedges[class].earn()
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

// hedgeDelay returns the time after which a read of n bytes from d, one of a span's disks, is hedged. It returns 0 if
// there are too few samples.
func (t *latencies) hedgeDelay(d eggs.DiskID, span []eggs.DiskID, n uint32) time.Duration {
	class := sizeClass(n)
	all := &t.all.reads[class]
	if all.n.Load() < minSamples {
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

// observe records a sample, and reports whether it was within the estimate.
func (u *p95) observe(took time.Duration) bool {
	old, now := u.ns.Load(), max(int64(took), 1)
	if u.n.Load() < minSamples {
		u.n.Add(1)
	}
	switch {
	case old == 0:
		u.ns.Store(now)
	case now > old:
		u.ns.Store(old + old/8 + 1)
		return false
	default:
		u.ns.Store(old - old/(8*19))
	}
	return true
}

// budget limits extra requests to a fraction of the ordinary ones. The zero value is a full budget.
type budget struct{ owed atomic.Int64 } // a retry costs budgetRatio; an ordinary operation repays 1

func (a *budget) earn() {
	if a.owed.Load() > 0 {
		a.owed.Add(-1)
	}
}

// take charges n extra requests and returns true, unless more than limit would then be owed.
func (a *budget) take(n, limit int) bool {
	if a.owed.Add(int64(n*budgetRatio)) <= int64(limit*budgetRatio) {
		return true
	}
	a.owed.Add(-int64(n * budgetRatio))
	return false
}

// SpanWritten records that all blocks of a span were written, which refills the budget of MayRelocate.
func (c *Client) SpanWritten() { c.latency.relocations.earn() }

// MayRelocate reports whether a span with a stalled write may be written again to other disks, and if so charges the
// budget for that.
func (c *Client) MayRelocate() bool { return c.latency.relocations.take(1, relocateBurst) }

// StallDelay returns how long to wait before a write counts as stalled. That is d, except in tests.
func (c *Client) StallDelay(d time.Duration) time.Duration { return cmp.Or(c.latency.fixed, d) }
