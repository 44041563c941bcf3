package blockio

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// GoneAfter is how long a transfer waits for disks that their live node does not serve. A disk that moved to another
// node, or whose node has just started, is announced within this time.
const GoneAfter = 3 * time.Second

// Timing of transfers that wait for disks.
const (
	minOutagePause = 20 * time.Millisecond
	maxOutagePause = time.Second
	factsMaxAge    = 2 * time.Second // all waiting transfers share one query in this time; also its timeout
)

// Outage decides whether a transfer that lacks disks tries again, for a client that waits without limit. It waits for
// disks that may come back, and not for those that are known to be lost.
type Outage struct {
	c        *Client
	wait     rpc.Wait
	pause    time.Duration
	hopeless time.Time // since when waiting has seemed useless; zero: it did not at the last attempt
}

// NewOutage returns the state of one transfer. End must be called.
func (c *Client) NewOutage() Outage { return Outage{c: c} }

// End records that the transfer is over.
func (o *Outage) End() { o.wait.End() }

// Transient reports whether the failure of a block transfer says nothing against the block or its disk.
func Transient(err error) bool { return eggs.KindOf(err) == eggs.Unavailable || IsBusy(err) }

// RetryRead pauses after a read has failed, and reports whether enough blocks of its span may become readable.
func (o *Outage) RetryRead(ctx context.Context, sr *SpanRead, cause error) bool {
	facts := o.c.diskFacts(ctx)
	cluster, left := o.c.rpc.Map(), 0
	for i, cert := range sr.span.Certs {
		d := diskOf(cert)
		if err := sr.bad[i]; (err == nil || Transient(err)) && (cluster.Reachable(d) || mayReturn(cluster, facts[d])) {
			left++
		}
	}
	return o.retry(ctx, left >= int(sr.span.Layout.Parity.D), cause)
}

// Demand describes the disks that a span needs.
type Demand struct {
	Class     eggs.SpanClass
	BlockSize uint64
	Refused   []eggs.DiskID // they have refused a block of the span
}

// RetryWrite pauses after a leader has found too few disks even for the narrowest layout. It reports whether that is
// because disks are down or unreachable. Disks that are full are no outage.
func (o *Outage) RetryWrite(ctx context.Context, want Demand, cause error) bool {
	facts := o.c.diskFacts(ctx)
	cluster, avoided := o.c.rpc.Map(), o.c.Unwritable()
	suits := func(id eggs.DiskID, class uint32) bool {
		f := facts[id]
		return !f.GetRetired() && !f.GetNoWrite() && !f.GetDraining() && !slices.Contains(want.Refused, id) &&
			(want.Class.Class == eggs.ClassAny || uint8(class) == want.Class.Class)
	}
	var usable, away, missing int
	for _, d := range cluster.Routes.Disks {
		switch id := eggs.DiskID(d.Id); {
		case !suits(id, d.Class) || d.Free < want.BlockSize:
		case !cluster.Reachable(id), d.Writable && slices.Contains(avoided, id):
			away++
		case d.Writable:
			usable++
		}
	}
	for id, f := range facts {
		switch {
		case cluster.Disk(id) != nil || !suits(id, f.Class):
		case mayReturn(cluster, f):
			away++
		default:
			missing++
		}
	}
	enough := func(disks int) bool {
		_, ok := want.Class.Parity.Fit(disks)
		return ok
	}
	if facts == nil { // the map need not list the disks of a node that is down
		return o.retry(ctx, away > 0 || cluster.AllUpSince.IsZero(), cause)
	}
	return enough(usable+away+missing) && o.retry(ctx, away > 0 && enough(usable+away), cause)
}

// Pause pauses before a transfer is repeated on disks that were unreachable or busy. It returns false if ctx is done.
func (o *Outage) Pause(ctx context.Context, cause error) bool { return o.retry(ctx, true, cause) }

// retry pauses, unless ctx is done or there has been no hope for GoneAfter, by which the cluster map may lag.
func (o *Outage) retry(ctx context.Context, hope bool, cause error) bool {
	switch {
	case hope:
		o.hopeless = time.Time{}
	case o.hopeless.IsZero():
		o.hopeless = time.Now()
	case time.Since(o.hopeless) > GoneAfter:
		return false
	}
	o.c.rpc.Retrying(&o.wait, cause)
	o.pause = min(max(2*o.pause, minOutagePause), maxOutagePause)
	select {
	case <-ctx.Done():
		return false
	case <-time.After(o.pause):
		return true
	}
}

// mayReturn reports whether a disk that no live node serves is only down with its node. f is nil if it is not known.
func mayReturn(cluster *rpc.Map, f *wire.DiskFact) bool {
	if f == nil {
		return cluster.AllUpSince.IsZero()
	}
	return !f.Retired && !cluster.Node(eggs.NodeID(f.Node)).GetAlive()
}

// factsCache holds the coordinator's facts about disks.
type factsCache struct {
	mu    sync.Mutex
	asked time.Time
	disks map[eggs.DiskID]*wire.DiskFact // immutable
}

// diskFacts returns the latest facts that could be fetched, or nil.
func (c *Client) diskFacts(ctx context.Context) map[eggs.DiskID]*wire.DiskFact {
	cache := &c.facts
	cache.mu.Lock()
	disks, due := cache.disks, time.Since(cache.asked) >= factsMaxAge
	if due {
		cache.asked = time.Now()
	}
	cache.mu.Unlock()
	if !due {
		return disks
	}
	ctx, cancel := context.WithTimeout(ctx, factsMaxAge)
	defer cancel()
	facts, err := c.cfg.Facts(ctx)
	if err != nil {
		return disks
	}
	disks = make(map[eggs.DiskID]*wire.DiskFact)
	for _, d := range facts.GetDisks() {
		disks[eggs.DiskID(d.Id)] = d
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.disks = disks
	return disks
}
