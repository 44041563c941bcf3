package raftgroup

import (
	"slices"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// A node is slow if most of its peers find it far: their pings to it take much longer than those to another peer. The
// node itself draws that conclusion and tells the others, so that all of them put it last at the same time.
const (
	// farTrip is the least round trip of a far peer. Elections work well below it, as between the sites of a country.
	farTrip = 100 * time.Millisecond
	// farFactor is how many times the round trip of a far peer exceeds that of the nearest other one.
	farFactor = 4
	// slowHold is how long a node stays slow after it was last found far. Its link may be idle only because it leads
	// nothing.
	slowHold = time.Minute
	// verdictTime is how long after its return a slow node may not know yet that it is.
	verdictTime = 30 * time.Second
)

// linkSpeed is what is known of the link between this node and a peer.
type linkSpeed struct {
	trips roundTrips // of our pings; peer.mu guards them

	hasPinged  atomic.Bool // so the peer judges our link, also while it is down
	findsUsFar atomic.Bool // as its last ping said
	saysSlow   atomic.Bool // in its last answer to a ping
}

// roundTrips are the times that the last pings of a peer took, which is four seconds' worth. Those that have not been
// measured yet count as 0.
type roundTrips struct {
	recent  [16]time.Duration // newest first
	addedAt int64             // Host.now
}

// add records an answer. Of those that arrive together it takes only the first, so that a pause of the peer's process
// counts once.
func (r *roundTrips) add(sentAt, now int64, ping time.Duration) {
	if now-r.addedAt < int64(ping/2) {
		return
	}
	copy(r.recent[1:], r.recent[:])
	r.recent[0], r.addedAt = time.Duration(now-sentAt), now
}

func (r roundTrips) median() time.Duration {
	slices.Sort(r.recent[:])
	return r.recent[(len(r.recent)-1)/2]
}

// linkWatch is the state of judgeLinks.
type linkWatch struct {
	farLimit  time.Duration // a longer round trip is that of a far peer
	slowUntil int64         // Host.now
}

// judgeLinks decides which peers are far, and whether this node is slow. A peer that is down keeps its round trip and
// its verdict. So a slow node stays last when it is the only other one, and a restart makes no site slow.
func (mon *monitor) judgeLinks(peers []*peer, now int64) {
	var trips []time.Duration
	var judges, critics int
	for _, p := range peers {
		p.mu.Lock()
		if median := p.speed.trips.median(); median > 0 {
			trips = append(trips, median)
		}
		p.mu.Unlock()
		if p.speed.hasPinged.Load() {
			judges++
		}
		if p.speed.findsUsFar.Load() {
			critics++
		}
	}
	w := &mon.links
	if len(trips) > 0 {
		w.farLimit = max(farTrip, farFactor*slices.Min(trips))
	}
	if 2*critics > judges {
		w.slowUntil = now + int64(slowHold)
	}
	if isSlow := now < w.slowUntil; mon.slow.Swap(isSlow) != isSlow {
		mon.host.log.Info("this node's link is much slower than others, so it leads last", "slow", isSlow)
	}
}

// isFar reports whether a round trip is much longer than that of the nearest peer.
func (w *linkWatch) isFar(trip time.Duration) bool { return w.farLimit != 0 && trip > w.farLimit }

// isSlow reports whether a node, which may be this one, says that it is slow.
func (mon *monitor) isSlow(n eggs.NodeID) bool {
	if n == mon.host.cfg.Node {
		return mon.slow.Load()
	}
	p := mon.peer(n)
	return p != nil && p.speed.saysSlow.Load()
}

// byFitness moves the slow nodes behind the others, and those that give their leaderships away to the end.
func (mon *monitor) byFitness(nodes []eggs.NodeID) []eggs.NodeID {
	var able, slow, leaving []eggs.NodeID
	for _, n := range nodes {
		switch {
		case mon.isDraining(n):
			leaving = append(leaving, n)
		case mon.isSlow(n):
			slow = append(slow, n)
		default:
			able = append(able, n)
		}
	}
	return slices.Concat(able, slow, leaving)
}

// roundTrip returns how long a ping of the peer usually takes.
func (p *peer) roundTrip() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.speed.trips.median()
}

// turnAmong returns how long a candidate waits for the one before it. An election takes that one two round trips: for
// the tables of leaders, and for the votes.
func (mon *monitor) turnAmong(candidates []eggs.NodeID) time.Duration {
	var longest time.Duration
	for _, n := range candidates {
		if p := mon.peer(n); p != nil {
			longest = max(longest, p.roundTrip())
		}
	}
	return mon.host.cfg.Timers.Turn + 2*min(longest, mon.host.cfg.Timers.Silent)
}
