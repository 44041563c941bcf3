package slowdisk

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// The firmware. Data sheets don't describe it, so these are assumptions. Times are in seconds.
const (
	queueDepth = 32       // reads among which the drive chooses, as with SATA
	maxWait    = 0.5      // a request that has been passed over for so long goes first
	cacheBytes = 64 << 20 // of acknowledged writes that are not on the platter
	cacheSlots = 256      // the same in requests
	writeDelay = 0.1      // cached writes wait so long for their neighbours, unless they are flushed
	lookAhead  = 2 << 20  // bytes that an idle drive reads on

	// gather is how long an idle drive waits, in real time, for the other parts of a request that FUSE has split.
	gather = 200 * time.Microsecond
)

// request is a read that waits, or a write in the cache.
type request struct {
	offset, size int64
	write        bool
	due          float64 // from when it may be served
	passed       float64 // how long the drive has preferred younger requests while this was the oldest
	done         chan struct{}
}

func (r *request) end() int64 { return r.offset + r.size }

// Counters is what disks have done while their dilation was not 0.
type Counters struct {
	Requests   int64 // reads and writes
	ReadBytes  int64
	WriteBytes int64
	Seeks      int64 // accesses that waited for the head or the platter
	Flushes    int64
	Held       int64   // requests and flushes that arrived during a hang, at any dilation
	Busy       float64 // modelled seconds of positioning and transfer
}

func (c *Counters) add(other Counters) {
	c.Requests += other.Requests
	c.ReadBytes += other.ReadBytes
	c.WriteBytes += other.WriteBytes
	c.Seeks += other.Seeks
	c.Flushes += other.Flushes
	c.Held += other.Held
	c.Busy += other.Busy
}

// drive delays requests, and counts them. It holds no data.
//
// It has its own clock, and a request begins when the previous one has ended by that clock. So a late wake-up of this
// process delays an answer, but costs the modelled disk nothing.
type drive struct {
	wake chan struct{}

	mu       sync.Mutex
	changed  sync.Cond // the cache has shrunk, or a hang has ended
	head     head
	reads    []*request // in order of arrival
	cached   []*request // likewise
	dirty    int64      // bytes in cached
	free     float64    // when the last transfer ends
	hangs    bool       // new requests wait
	dilation float64    // real seconds for a modelled one; 0: requests are neither delayed nor counted
	since    time.Time  // when dilation was set
	base     float64    // the drive's clock at that time
	count    Counters
}

func newDrive(ctx context.Context, size int64) *drive {
	d := &drive{wake: make(chan struct{}, 1), head: head{size: size}}
	d.changed.L = &d.mu
	context.AfterFunc(ctx, d.signal)
	go d.run(ctx)
	return d
}

// now returns the drive's clock. mu is held.
func (d *drive) now() float64 {
	if d.dilation == 0 {
		return max(d.base, d.free)
	}
	return d.base + time.Since(d.since).Seconds()/d.dilation
}

// until returns the real time until the drive's clock shows t. mu is held.
func (d *drive) until(t float64) time.Duration {
	return time.Duration(math.Ceil((t - d.now()) * d.dilation * float64(time.Second)))
}

// control carries out a command, and returns the counters.
func (d *drive) control(c command) Counters {
	d.mu.Lock()
	defer d.mu.Unlock()
	count := d.count
	switch c.Verb {
	case verbDilate:
		d.base, d.since = d.now(), time.Now()
		d.dilation = c.Value
		d.hurry()
	case verbHang, verbResume:
		d.hangs = c.Verb == verbHang
		d.changed.Broadcast()
	case verbPark:
		d.head.park(c.Value)
	case verbTakeCounters:
		d.count = Counters{}
	}
	return count
}

// admit waits for the end of a hang. mu is held.
func (d *drive) admit() {
	if d.hangs {
		d.count.Held++
	}
	for d.hangs {
		d.changed.Wait()
	}
}

func (d *drive) signal() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// read returns when the drive has served a read.
func (d *drive) read(offset, size int64) {
	d.mu.Lock()
	d.admit()
	if d.dilation == 0 {
		d.mu.Unlock()
		return
	}
	r := &request{offset: offset, size: size, due: d.now(), done: make(chan struct{})}
	d.count.Requests++
	d.count.ReadBytes += size
	d.reads = append(d.reads, r)
	d.signal()
	d.mu.Unlock()
	<-r.done
}

// write returns when a write is in the cache.
func (d *drive) write(offset, size int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.admit()
	for d.dirty+size > cacheBytes || len(d.cached) >= cacheSlots {
		d.hurry()
		d.changed.Wait()
	}
	if d.dilation == 0 {
		return
	}
	d.count.Requests++
	d.count.WriteBytes += size
	d.dirty += size
	d.cached = append(d.cached, &request{
		offset: offset, size: size, write: true, due: d.now() + writeDelay, done: make(chan struct{}),
	})
	d.signal()
}

// flush returns when all cached writes are on the platter. The loop device sends nothing meanwhile, as with SATA.
func (d *drive) flush() {
	d.mu.Lock()
	d.admit()
	if d.dilation > 0 {
		d.count.Flushes++
	}
	d.hurry()
	writes := slices.Clone(d.cached)
	d.mu.Unlock()
	for _, r := range writes {
		<-r.done
	}
}

// hurry makes all cached writes due. mu is held.
func (d *drive) hurry() {
	now := d.now()
	for _, r := range d.cached {
		r.due = min(r.due, now)
	}
	d.signal()
}

// run serves requests until ctx is done.
func (d *drive) run(ctx context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for ctx.Err() == nil {
		candidates := slices.Clone(d.reads[:min(len(d.reads), queueDepth)])
		if len(d.cached) > 0 && d.cached[0].due <= d.now() {
			for _, r := range d.cached { // they go together
				r.due = d.cached[0].due
			}
			candidates = append(candidates, d.cached...)
		}
		if len(candidates) == 0 {
			d.idle()
		} else {
			d.serve(candidates)
		}
	}
}

// sleep releases mu meanwhile.
func (d *drive) sleep(wait time.Duration) {
	d.mu.Unlock()
	time.Sleep(wait)
	d.mu.Lock()
}

// idle waits until there may be work, and releases mu meanwhile.
func (d *drive) idle() {
	var due <-chan time.Time
	if len(d.cached) > 0 {
		due = time.After(d.until(d.cached[0].due))
	}
	d.mu.Unlock()
	select {
	case <-d.wake:
	case <-due:
	}
	d.mu.Lock()
	if len(d.reads) > 0 && !d.head.continues(d.reads[0]) {
		d.sleep(gather)
	}
}

// choose returns the candidate that the head reaches first, or the first of the adjacent ones that lead up to it.
func (d *drive) choose(candidates []*request, oldest *request) *request {
	best, soonest := oldest, math.Inf(1)
	for _, r := range candidates {
		start := max(d.free, r.due)
		if at := start + d.head.positioning(r, start); at < soonest && oldest.passed < maxWait {
			best, soonest = r, at
		}
	}
	for best.offset != d.head.offset {
		i := slices.IndexFunc(candidates, func(r *request) bool { return r.end() == best.offset })
		if i < 0 {
			break
		}
		best = candidates[i]
	}
	return best
}

// serve transfers one of the candidates, and releases mu while that takes its time.
func (d *drive) serve(candidates []*request) {
	oldest := candidates[0]
	for _, r := range candidates {
		if r.due < oldest.due {
			oldest = r
		}
	}
	r := d.choose(candidates, oldest)
	start, continues := max(d.free, r.due), d.head.continues(r)
	if continues {
		start = max(d.free, r.due-lookAhead/mediaRate)
	}
	positioning := d.head.positioning(r, start)
	cost := positioning + float64(r.size)/mediaRate
	if !continues && positioning > minSeek/2 {
		d.count.Seeks++
	}
	d.count.Busy += cost
	oldest.passed += cost
	d.free = start + cost
	d.head.pass(r)
	d.sleep(d.until(d.free))
	same := func(other *request) bool { return other == r }
	if r.write {
		d.cached, d.dirty = slices.DeleteFunc(d.cached, same), d.dirty-r.size
		d.changed.Broadcast()
	} else {
		d.reads = slices.DeleteFunc(d.reads, same)
	}
	close(r.done)
}
