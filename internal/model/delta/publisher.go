package delta

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"time"

	"eggsfs/wire"
)

// fewDisks is the number of disks up to which every frame has their free space, which takes at most 1 KB then.
const fewDisks = 128

// FreeEvery is how often subscribers are sent the free space of so many disks. It changes all the time, and all clients
// hear of it.
func FreeEvery(disks int) time.Duration { return time.Duration(disks) * 100 * time.Millisecond }

// Publisher holds the cluster map of a node, and encodes it for subscribers. It is safe for concurrent use.
type Publisher struct {
	updating sync.Mutex // held by Update, which compares maps without mu

	mu        sync.Mutex
	latest    *snapshot
	changed   chan struct{}
	freeRound uint64    // counts the times that free space was published
	freeSent  time.Time // when that last happened
	freeDue   time.Time // when it happens next; zero while all subscribers have the latest
}

// snapshot is one version of the map, with the frames that were encoded for it.
type snapshot struct {
	position
	routes *wire.Routes
	rest   []byte // encodes the fields that are in every frame
	down   []uint32

	whole, free func() []byte // encoded once

	mu     sync.Mutex
	deltas map[uint64][]byte // by the version of the base
}

// position is what a delta needs to know of its base.
type position struct {
	version        uint64 // 0: the subscriber has only the layout, from another subscription
	layout         *layout
	leaders, terms []uint64
}

// NewPublisher returns a Publisher with a first map, which must not be used otherwise.
func NewPublisher(first *wire.Routes) *Publisher {
	p := &Publisher{changed: make(chan struct{})}
	p.latest = newSnapshot(first, &snapshot{layout: &layout{}, routes: &wire.Routes{}})
	return p
}

// newSnapshot gives r the version after that of old.
func newSnapshot(r *wire.Routes, old *snapshot) *snapshot {
	r.Version = old.version + 1
	rest := &wire.Routes{}
	copyExcept(rest, r, "version", "nodes", "disks", "leaders", "terms")
	s := &snapshot{
		position: position{r.Version, old.layout.next(old.routes, r), r.Leaders, r.Terms},
		routes:   r, rest: encode(rest), deltas: map[uint64][]byte{},
		whole: sync.OnceValue(func() []byte { return encode(r) }),
		free: sync.OnceValue(func() []byte {
			free := make([]uint64, len(r.Disks))
			for i, d := range r.Disks {
				free[i] = d.Free
			}
			return encode(&wire.Routes{Delta: &wire.RoutesDelta{Free: free}})
		}),
	}
	for i, n := range r.Nodes {
		if !n.Alive {
			s.down = append(s.down, uint32(i))
		}
	}
	return s
}

// Routes returns the latest map, which is immutable.
func (p *Publisher) Routes() *wire.Routes {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest.routes
}

// Changed returns a channel that is closed when subscribers should get another frame.
func (p *Publisher) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// Update takes over a new map, or nil if there is none, and publishes what is due. Entries that r shares with the last
// map are not compared. It must be called every few seconds.
func (p *Publisher) Update(r *wire.Routes, now time.Time) {
	p.updating.Lock()
	defer p.updating.Unlock()
	old, s := p.latest, p.latest
	var urgent, free bool
	if r != nil {
		s = newSnapshot(r, old)
		urgent = s.layout != old.layout || !bytes.Equal(s.rest, old.rest) || !slices.Equal(s.down, old.down) ||
			!slices.Equal(s.leaders, old.leaders) || !slices.Equal(s.terms, old.terms)
		free = !slices.EqualFunc(r.Disks, old.routes.Disks, func(a, b *wire.RouteDisk) bool {
			return a == b || a.Free == b.Free
		})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if urgent || free {
		p.latest = s
	}
	if p.freeSent.IsZero() {
		p.freeSent = now
	}
	if free && p.freeDue.IsZero() {
		p.freeDue = p.freeSent.Add(FreeEvery(len(r.Disks)))
	}
	due := !p.freeDue.IsZero() && !now.Before(p.freeDue)
	if due {
		p.freeRound, p.freeSent, p.freeDue = p.freeRound+1, now, time.Time{}
	}
	if urgent || due {
		close(p.changed)
		p.changed = make(chan struct{})
	}
}

// Subscription is the sender's end of one stream of maps.
type Subscription struct {
	p         *Publisher
	request   *wire.WatchRoutes
	has       position // layout is nil before the first frame
	freeRound uint64
}

// Subscribe begins a subscription. It needs no end.
func (p *Publisher) Subscribe(q *wire.WatchRoutes) *Subscription {
	return &Subscription{p: p, request: q}
}

// Next returns the frame that brings the subscriber to the latest map. The caller must send it, or end the stream.
func (s *Subscription) Next(now time.Time) wire.Message {
	p, base := s.p, s.has
	p.mu.Lock()
	to, round := p.latest, p.freeRound
	free := len(to.routes.Disks) <= fewDisks || base.layout != nil && s.freeRound != round
	if base.layout == nil && bytes.Equal(s.request.Layout, to.layout.digest) {
		base.layout = to.layout
		if !free && p.freeDue.IsZero() { // its free space is that of another node
			p.freeDue = now.Add(FreeEvery(len(to.routes.Disks)))
		}
	}
	p.mu.Unlock()
	s.has, s.freeRound = to.position, round
	switch {
	case !s.request.Deltas:
		return frame{to.whole()}
	case base.layout == nil || base.layout.groups != to.layout.groups || len(to.leaders) != len(to.terms):
		return frame{to.whole(), encode(&wire.Routes{Layout: to.layout.digest})}
	case free:
		return frame{to.rest, to.delta(base), to.free()}
	}
	return frame{to.rest, to.delta(base)}
}

// delta returns the encoded difference from a base with as many groups.
func (s *snapshot) delta(base position) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.deltas[base.version]; b != nil {
		return b
	}
	d := &wire.RoutesDelta{Base: base.version, BaseLayout: base.layout.digest, Down: s.down}
	r := &wire.Routes{Version: s.version, Layout: s.layout.digest, Delta: d}
	if base.layout != s.layout {
		var nodes, disks []int
		d.NodeEdits, nodes = diffEntries(base.layout.nodes, s.layout.nodes)
		d.DiskEdits, disks = diffEntries(base.layout.disks, s.layout.disks)
		r.Nodes, r.Disks = pick(s.routes.Nodes, nodes), pick(s.routes.Disks, disks)
	}
	for g, leader := range s.leaders {
		if base.version == 0 || base.leaders[g] != leader || base.terms[g] != s.terms[g] {
			d.Groups = append(d.Groups, uint32(g))
			r.Leaders, r.Terms = append(r.Leaders, leader), append(r.Terms, s.terms[g])
		}
	}
	s.deltas[base.version] = encode(r)
	return s.deltas[base.version]
}

// frame is a wire.Routes that is encoded already, in parts. Protobuf merges concatenated messages.
type frame [][]byte

// SizeVT implements wire.Message.
func (f frame) SizeVT() (n int) {
	for _, part := range f {
		n += len(part)
	}
	return n
}

// MarshalToSizedBufferVT implements wire.Message.
func (f frame) MarshalToSizedBufferVT(b []byte) (n int, _ error) {
	b = b[len(b)-f.SizeVT():]
	for _, part := range f {
		n += copy(b[n:], part)
	}
	return n, nil
}

// UnmarshalVT implements wire.Message. A frame is only sent.
func (frame) UnmarshalVT([]byte) error { return errors.ErrUnsupported }
