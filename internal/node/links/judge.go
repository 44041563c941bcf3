package links

import "time"

const (
	slowFactor = 4 // a link is slow at this fraction of the others' rate: generations of Ethernet differ by 2.5 or 10
	goodFactor = 2 // and good above this fraction

	// fastRate, in bytes per second, is never slow. Above 1 Gbit/s one TLS connection measures processors.
	fastRate = 160e6
	// minInFlight is the shortest wait for the network that is measurable by polling.
	minInFlight = 20 * time.Millisecond
	// wideWindow is the number of bytes per round trip above which distance may be what limits TCP.
	wideWindow = 256 << 10
	// fullShare is the share of its known rate from which this node's own link may be the limit.
	fullShare = 0.75

	lossyShare = 0.04 // of the packets; TCP copes with half of that on a local network
	minLost    = 4    // packets; fewer may be one accident

	faultyRounds  = 4 // without a good one between them, until a link is reported
	goodRounds    = 2 // without a faulty one between them, until the report ends
	unclearRounds = 6 // without a faulty one, until a suspicion or a report ends
)

// verdict is the result of one round. Of several, the highest counts.
type verdict int

const (
	good verdict = iota
	unclear
	slow
	lossy
	dropsLarge
)

func (p probe) lossy() bool { return p.echoes.retransmitted >= minLost && p.loss() >= lossyShare }

// limited reports whether the rate of some link has limited a transfer, as opposed to processors or distance.
func (p probe) limited(direction int) bool {
	t := p.transfers[direction]
	return t.InFlight >= max(minInFlight, t.Took/2) && t.atMost() < fastRate &&
		t.achieved()*p.rtt.Seconds() < wideWindow
}

// needsReference reports whether any reference could make the probe's verdict worse than good.
func (p probe) needsReference() bool { return p.lossy() || p.limited(0) || p.limited(1) }

// judge compares the probe of a peer with that of a reference.
func judge(p, ref probe) verdict {
	if ref.lossy() { // probably on this node's own link, which makes all rates erratic
		return unclear
	}
	return max(judgeLoss(p, ref), judgeRate(p, ref, 0), judgeRate(p, ref, 1))
}

func judgeLoss(p, ref probe) verdict {
	usual := max(ref.transfers[0].atLeast(), ref.transfers[1].atLeast())
	switch {
	case !p.lossy() || p.echoes.peer*goodFactor > usual: // a full link drops packets too
		return good
	case p.echoes.own > fullShare*usual || p.loss() < slowFactor*ref.loss():
		return unclear
	}
	return lossy
}

func judgeRate(p, ref probe, direction int) verdict {
	t, r := p.transfers[direction], ref.transfers[direction]
	switch {
	case !p.limited(direction) || t.atMost()*goodFactor > r.atLeast():
		return good
	case t.own > fullShare*max(r.own, r.achieved()): // this node's own link was full
		return unclear
	case t.achieved()*goodFactor > r.achieved(): // a part of the network that both paths share is full
		return unclear
	case t.atMost()*slowFactor > r.atLeast():
		return unclear
	}
	return slow
}

// evidence counts the verdicts since a link was last considered good.
type evidence struct{ faulty, good, unclear int }

func (e *evidence) add(v verdict) {
	switch v {
	case good:
		e.good++
	case unclear:
		e.unclear++
	case dropsLarge: // its round has several trials
		*e = evidence{faulty: e.faulty + faultyRounds/2}
	default:
		*e = evidence{faulty: e.faulty + 1}
	}
	refuted := e.good > 0 && !e.confirmed()
	if refuted || e.good >= goodRounds || e.unclear >= unclearRounds {
		*e = evidence{}
	}
}

func (e *evidence) suspected() bool { return e.faulty > 0 }
func (e *evidence) confirmed() bool { return e.faulty >= faultyRounds }

// changing reports whether a report may be about to begin or to end.
func (e *evidence) changing() bool { return e.suspected() && (!e.confirmed() || e.good > 0) }
