package blockio

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// GoneAfter is how long a transfer goes on that seems hopeless. A disk that moved to another node, or whose node has
// just started, is announced within this time.
const GoneAfter = 3 * time.Second

// withdrawnAfter is how long a disk that answers with Kind BadDisk may just have been unplugged. The cluster map drops
// such a disk within seconds, and the rest is for overloaded nodes. One that stays in the map is served, and fails.
const withdrawnAfter = 30 * time.Second

// Timing of transfers that wait for disks.
const (
	minOutagePause = 20 * time.Millisecond
	maxOutagePause = time.Second
	factsMaxAge    = 2 * time.Second // all waiting transfers share one query in this time; also its timeout
)

// Outage decides whether a transfer that lacks disks tries again. It waits for disks that may come back, and not for
// those that an operator has given up.
type Outage struct {
	c        *Client
	wait     rpc.Wait
	pause    time.Duration
	hopeless time.Time // since when waiting has seemed useless; zero: it did not at the last attempt

	failing map[eggs.DiskID]time.Time // since when each disk answers with Kind BadDisk, while the map lists it
}

// NewOutage returns the state of one transfer. End must be called.
func (c *Client) NewOutage() Outage { return Outage{c: c} }

// End records that the transfer is over.
func (o *Outage) End() { o.wait.End() }

// Transient reports whether the failure of a block transfer says nothing against the block or its disk.
func Transient(err error) bool { return eggs.KindOf(err) == eggs.Unavailable || IsBusy(err) }

// MayBeUnplugged is for a disk that has answered with Kind BadDisk. It reports whether the cluster map may be about to
// show that the disk is away.
func (o *Outage) MayBeUnplugged(d eggs.DiskID) bool {
	since, known := o.failing[d]
	if known {
		return time.Since(since) < withdrawnAfter
	}
	if o.failing == nil {
		o.failing = make(map[eggs.DiskID]time.Time)
	}
	o.failing[d] = time.Now()
	return true
}

// clusterMap returns the latest map, and forgets the failures of the disks that it shows to be away.
func (o *Outage) clusterMap() *rpc.Map {
	cluster := o.c.rpc.Map()
	maps.DeleteFunc(o.failing, func(d eggs.DiskID, _ time.Time) bool { return !cluster.Reachable(d) })
	return cluster
}

// RetryRead pauses after a read has failed, and reports whether enough blocks of its span may become readable.
func (o *Outage) RetryRead(ctx context.Context, sr *SpanRead, cause error) bool {
	served, away := o.blocksLeft(ctx, sr)
	return o.retry(ctx, served+away >= int(sr.span.Layout.Parity.D), cause)
}

// ErrDisksAway is in the error of a read that has timed out while AwaitsDisks.
var ErrDisksAway = errors.New("disks are away")

// AwaitsDisks reports whether a read has failed only because disks are away that may return.
func (o *Outage) AwaitsDisks(ctx context.Context, sr *SpanRead) bool {
	served, away := o.blocksLeft(ctx, sr)
	need := int(sr.span.Layout.Parity.D)
	return served < need && served+away >= need
}

// blocksLeft counts the blocks of a failed read that may be intact: on disks that are served, and on disks that are
// away and may return.
func (o *Outage) blocksLeft(ctx context.Context, sr *SpanRead) (served, away int) {
	facts := o.c.diskFacts(ctx)
	cluster := o.clusterMap()
	for i, cert := range sr.span.Certs {
		d, err := diskOf(cert), sr.bad[i]
		diskFailed := eggs.KindOf(err) == eggs.BadDisk
		switch {
		case err != nil && !diskFailed && !Transient(err):
		case cluster.Reachable(d) && !diskFailed:
			served++
		case cluster.Reachable(d) && !o.MayBeUnplugged(d):
		case mayReturn(cluster, facts, d):
			away++
		}
	}
	return served, away
}

// Demand describes the disks that a span needs.
type Demand struct {
	Class     eggs.SpanClass
	BlockSize uint64
	Refused   []eggs.DiskID // they have refused a block of the span
}

// RetryWrite pauses after a leader has found too few disks even for the narrowest layout. It reports whether that is
// because disks are away or unreachable. Disks that are full are no outage, even beside those that have been away for
// so long that the cluster does without them.
func (o *Outage) RetryWrite(ctx context.Context, want Demand, cause error) bool {
	facts := o.c.diskFacts(ctx)
	cluster, avoided := o.clusterMap(), o.c.Unwritable()
	suits := func(id eggs.DiskID, class uint32) bool {
		return !isClosed(facts[id]) && !slices.Contains(want.Refused, id) &&
			(want.Class.Class == eggs.ClassAny || uint8(class) == want.Class.Class)
	}
	var usable, away, full, absent int
	for _, d := range cluster.Routes.Disks {
		switch id := eggs.DiskID(d.Id); {
		case !suits(id, d.Class):
		case d.Free < want.BlockSize:
			full++
		case !cluster.Reachable(id), !d.Writable, slices.Contains(avoided, id): // see OpensSoon
			away++
		default:
			usable++
		}
	}
	for id, f := range facts {
		switch {
		case cluster.Disk(id) != nil || !suits(id, f.Class):
		case f.Absent && cluster.Node(eggs.NodeID(f.Node)).GetAlive():
			absent++
		default:
			away++
		}
	}
	if _, lacksOnlySpace := want.Class.Parity.Fit(usable + full); !lacksOnlySpace {
		away += absent
	}
	if facts == nil { // the map does not list all disks that are away
		return o.retry(ctx, true, cause)
	}
	_, enough := want.Class.Parity.Fit(usable + away)
	return enough && o.retry(ctx, away > 0, cause)
}

// CheckServed fails with Kind BadDisk if so many disks are away that the others could not store a span of a class,
// however much free space they had. broken have answered with Kind BadDisk, which the cluster map may not show yet.
func (c *Client) CheckServed(ctx context.Context, class eggs.SpanClass, broken []eggs.DiskID) error {
	facts, cluster := c.diskFacts(ctx), c.rpc.Map()
	var served, away int
	for id, f := range facts {
		switch {
		case isClosed(f), class.Class != eggs.ClassAny && uint8(f.Class) != class.Class:
		case cluster.Reachable(id) && !slices.Contains(broken, id):
			served++
		default:
			away++
		}
	}
	if _, enough := class.Parity.Fit(served); enough || away == 0 {
		return nil
	}
	return eggs.E("client.Write", eggs.BadDisk, fmt.Sprintf("%d of %d disks are away or failing, which leaves too "+
		"few for a span of %s: 'eggs status' names them", away, served+away, class.Parity))
}

// OpensSoon reports whether a disk that has free space but is not writable will accept blocks without an operator. A
// disk that returns is in that state until it has loaded its index and is no longer recorded as absent. A read-only
// disk has no free space.
func (c *Client) OpensSoon(ctx context.Context, d eggs.DiskID) bool {
	return !isClosed(c.diskFacts(ctx)[d])
}

// isClosed reports whether a disk has been taken out of use for new blocks. f may be nil.
func isClosed(f *wire.DiskFact) bool {
	return safety.GivenUp(f) || f.GetReplaced() || f.GetNoWrite() || f.GetDraining()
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
	return backoff.Sleep(ctx, o.pause)
}

// mayReturn reports whether a disk that is not served is worth waiting for. facts is nil if they are not known yet.
func mayReturn(cluster *rpc.Map, facts map[eggs.DiskID]*wire.DiskFact, d eggs.DiskID) bool {
	if facts != nil && facts[d] == nil { // a node that is down may have a disk that it has not recorded yet
		return cluster.AllUpSince.IsZero()
	}
	return !safety.GivenUp(facts[d])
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
