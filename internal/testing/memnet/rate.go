package memnet

import (
	"slices"
	"time"

	"eggsfs/internal/progress"
)

// quantum is how long a stream has a limited link before the next one's turn. minQuantum bytes are one packet.
const (
	quantum    = 2 * time.Millisecond
	minQuantum = 1500
)

// link is a host's connection to the network. It is guarded by Network.mu.
type link struct {
	rate int // bytes per second, in each direction
	// When each direction has carried everything that was given to it.
	upFree, downFree time.Time
}

// SetRate limits all streams of a host together to so many bytes per second in each direction. 0 removes the limit, as
// does Heal. Streams take turns, so each active one adds to the delay of the others. Packets are not limited.
func (n *Network) SetRate(host string, bytesPerSecond int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.links[host] = (&link{rate: bytesPerSecond}); bytesPerSecond == 0 {
		delete(n.links, host)
	}
}

// reserve gives the links between two hosts the first bytes of size. It returns how many, and when they have passed.
// That time is zero without a limit.
func (n *Network) reserve(from, to string, size int) (taken int, passed time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	up, down := n.links[from], n.links[to]
	if from == to {
		return size, passed
	}
	for _, l := range []*link{up, down} {
		if l != nil {
			size = min(size, max(minQuantum, l.rate/int(time.Second/quantum)))
		}
	}
	occupy := func(free *time.Time, rate int) {
		*free = later(*free, time.Now()).Add(time.Duration(size) * time.Second / time.Duration(rate))
		passed = later(passed, *free)
	}
	if up != nil {
		occupy(&up.upFree, up.rate)
	}
	if down != nil {
		occupy(&down.downFree, down.rate)
	}
	return size, passed
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// transmit moves unsent segments onto the network, until one has to wait for a link. mu is held.
func (s *stream) transmit() {
	for len(s.unsent) > 0 && !s.onLink {
		p := s.unsent[0]
		size, passed := s.net.reserve(s.from, s.to, len(p.data))
		if size < len(p.data) {
			p.data, s.unsent[0].data = p.data[:size], p.data[size:]
		} else {
			s.unsent = slices.Delete(s.unsent, 0, 1)
		}
		s.last = later(s.last, later(passed, time.Now()).Add(s.delay()))
		p.due = s.last
		s.inflight = append(s.inflight, p)
		s.cond.Broadcast()
		if s.onLink = !passed.IsZero(); s.onLink {
			time.AfterFunc(time.Until(passed), func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.onLink = false
				s.transmit()
			})
		}
	}
}

// arrived returns how many bytes have reached the reader's host, and whether others are on their way.
func (s *stream) arrived() (bytes uint64, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes = s.consumed
	for _, p := range s.inflight {
		if passed(p.due) && !s.net.cut(s.from, s.to) {
			bytes += uint64(len(p.data))
		}
	}
	s.reported = max(s.reported, bytes)
	return s.reported, s.reported < s.consumed+uint64(s.bytes)
}

// ProgressStats stands in for the kernel's TCP_INFO.
func (c *conn) ProgressStats() (s progress.Stats) {
	n, from, to := c.out.net, c.out.from, c.out.to
	s.Acked, s.InFlight = c.out.arrived()
	s.Received, _ = c.in.arrived()
	s.MinRTT = 2*leastDelay + n.path(from, to).Delay + n.path(to, from).Delay
	s.RTT = s.MinRTT + n.queued(from) + n.queued(to)
	return s
}

// queued returns how long a round trip waits for a host's link.
func (n *Network) queued(host string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.links[host]
	if l == nil {
		return 0
	}
	return max(0, time.Until(l.upFree)) + max(0, time.Until(l.downFree))
}
