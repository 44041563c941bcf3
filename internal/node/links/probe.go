package links

import (
	"cmp"
	"time"

	"eggsfs/internal/progress"
)

const (
	maxEchoes  = 64              // in one probe: 6 KB each way, and a dozen losses at 10 %
	echoTime   = 2 * time.Second // ends them earlier: each loss costs 200 ms
	burstTrips = 20              // round trips that a burst may last in any case, so that slow start is a small part
)

// probe is what one connection to a peer has measured. Rates are in bytes per second.
type probe struct {
	rtt       time.Duration
	packets   int         // of the echoes, in both directions
	echoes    traffic     // during them
	transfers [2]transfer // to the peer, and from it; zero if rates were not measured
}

// traffic is what the kernels counted during a step of a probe.
type traffic struct {
	own, peer     float64 // the rates of the two interfaces, each in its busier direction
	retransmitted int     // by both ends
}

type transfer struct {
	burst
	traffic
}

// during runs a step between two samples of each end.
func (s *session) during(step func()) traffic {
	peer, own := s.peerSample(), s.ownSample()
	step()
	ownAfter, peerAfter := s.ownSample(), s.peerSample()
	return traffic{
		own: interfaceRate(own, ownAfter), peer: interfaceRate(peer, peerAfter),
		retransmitted: int(ownAfter.Retransmitted - own.Retransmitted + peerAfter.Retransmitted - peer.Retransmitted),
	}
}

func interfaceRate(from, to sample) float64 {
	return perSecond(max(int64(to.Sent-from.Sent), int64(to.Received-from.Received), 0), to.Clock-from.Clock)
}

func perSecond(bytes int64, d time.Duration) float64 {
	return float64(bytes) / max(d, time.Microsecond).Seconds()
}

// measureLoss begins a probe. Its packets go one at a time, so they fill no queue.
func (s *session) measureLoss() (p probe) {
	p.echoes = s.during(func() {
		for began := time.Now(); p.packets < 2*maxEchoes && time.Since(began) < echoTime; p.packets += 2 {
			s.echo()
		}
	})
	stats, _ := progress.StatsOf(s.conn)
	p.rtt = cmp.Or(stats.MinRTT, stats.RTT) // Linux has the minimum since 4.6
	return p
}

// measureRates adds a burst in each direction to a probe.
func (s *session) measureRates(p *probe, l limits) {
	l.Time = max(l.Time, burstTrips*p.rtt)
	for i, run := range []func(limits) burst{s.send, s.receive} {
		t := &p.transfers[i]
		t.traffic = s.during(func() { t.burst = run(l) })
	}
}

// loss returns the retransmissions per packet of the echoes.
func (p probe) loss() float64 { return float64(p.echoes.retransmitted) / float64(max(p.packets, 1)) }

// rate estimates the rate of the peer's link in its slower direction.
func (p probe) rate() float64 { return min(p.transfers[0].carried(), p.transfers[1].carried()) }

// achieved is the rate of the burst from program to program.
func (t transfer) achieved() float64 { return perSecond(t.Bytes, t.Took) }

// carried is what the peer's link has carried, with other traffic.
func (t transfer) carried() float64 { return max(t.achieved(), t.peer) }

// atLeast is a rate of which the links of both ends are capable.
func (t transfer) atLeast() float64 { return max(t.achieved(), min(t.own, t.peer)) }

// atMost is the rate of the peer's link, if that link has limited the burst.
func (t transfer) atMost() float64 { return max(perSecond(t.Bytes, t.InFlight), t.peer) }
