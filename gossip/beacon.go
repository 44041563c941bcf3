package gossip

import (
	"bytes"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/encoding/protowire"

	"eggsfs/eggs"
)

// A deep queue delays every packet beyond memberlist's deadlines, but the packets keep arriving. So members whose
// probes are late send each other beacons, and a member is not dead while beacons pass in both directions.
const (
	beaconEvery = 200 * time.Millisecond
	// contactTime is how long a beacon proves life. It is memberlist's shortest suspicion, so that it has passed
	// when a silent member is declared dead.
	contactTime = 1200 * time.Millisecond
	// lateTime is how long beacons follow a late probe. It spans the swings of a queue that TCP fills.
	lateTime = 10 * time.Second
	// answerTime is how long a member on a good link needs to return a beacon.
	answerTime = 3 * beaconEvery
	// maxBeacons is how many members get a beacon in each beaconEvery. That is about 80 KB/s.
	maxBeacons = 128
)

// beacon is a packet from one member to another.
type beacon struct {
	from    eggs.NodeID
	silence time.Duration // since the sender last got a beacon of the receiver; at most contactTime
	asks    bool          // for beacons in return
}

func (b beacon) encode() []byte {
	p := appendUint(appendFixed(nil, 8, uint64(b.from)), 9, uint64(b.silence.Milliseconds()))
	if b.asks {
		p = appendUint(p, 10, 1)
	}
	return p
}

func decodeBeacon(p []byte) (b beacon, ok bool) {
	err := fields(p, func(n protowire.Number, v uint64, _ []byte) error {
		switch n {
		case 8:
			b.from = eggs.NodeID(v)
		case 9:
			b.silence = time.Duration(min(v, uint64(contactTime.Milliseconds()))) * time.Millisecond
		case 10:
			b.asks = v != 0
		}
		return nil
	})
	return b, err == nil && b.from != 0
}

// contact is the state of the beacons between this node and a member.
type contact struct {
	late      time.Time // when there was last a sign of a queue between the two
	asking    time.Time // since when this node asks for beacons
	heard     time.Time // when its last beacon arrived
	asked     time.Time // when it last asked for beacons
	mutual    time.Time // when beacons last passed in both directions
	overruled bool      // memberlist has declared it dead, and the view has not
}

func (c *contact) provesLife() bool { return time.Since(c.mutual) < contactTime }

// ask begins or prolongs the exchange of beacons.
func (c *contact) ask() {
	if time.Since(c.late) >= lateTime {
		c.asking = time.Now()
	}
	c.late = time.Now()
}

// overrules reports whether memberlist's verdict about a member is wrong, or has to be checked first. A node behind a
// deep queue suspects all others, and some of their many refutations get lost. So while any beacons arrive, a member
// that has not been asked for one gets time to answer. g.mu is held.
func (g *Gossip) overrules(c *contact) bool {
	if time.Since(g.lastBeacon) >= contactTime {
		return false
	}
	c.ask()
	return c.provesLife() || time.Since(c.asking) < answerTime
}

// lateProbe finds the member in memberlist's line about a probe that was not answered in time.
func lateProbe(line []byte) (eggs.NodeID, bool) {
	_, rest, found := bytes.Cut(line, []byte("Failed UDP ping: "))
	if !found {
		return 0, false
	}
	name, _, _ := bytes.Cut(rest, []byte(" "))
	id, err := eggs.ParseNodeID(string(name))
	return id, err == nil
}

// probeWasLate starts beacons to a member.
func (g *Gossip) probeWasLate(id eggs.NodeID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil {
		return
	}
	m.contact.ask()
	g.lateProbes++
	g.poke(g.beaconsDue)
}

// receiveBeacon records a member's beacon.
func (g *Gossip) receiveBeacon(b beacon) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[b.from]
	if m == nil {
		return
	}
	c := &m.contact
	c.heard = time.Now()
	g.lastBeacon = c.heard
	if at := c.heard.Add(-b.silence); at.After(c.mutual) {
		c.mutual = at
	}
	if b.asks {
		c.asked = c.heard
		g.poke(g.beaconsDue)
	}
}

// sendBeacons runs until Close. It sleeps while no member needs beacons.
func (g *Gossip) sendBeacons() {
	for {
		due := g.nextBeacons()
		for id, b := range due {
			to := &memberlist.Node{Name: id.String(), Addr: fakeIP(nodePrefix, uint64(id)), Port: fakePort}
			_ = g.list.SendBestEffort(to, b.encode()) // a failure is a lost packet
		}
		var tick <-chan time.Time
		wake := g.beaconsDue
		if len(due) > 0 {
			tick, wake = time.After(beaconEvery), nil
		}
		select {
		case <-g.quit:
			return
		case <-tick:
		case <-wake:
		}
	}
}

// nextBeacons returns the beacons to send now. It applies the overruled verdicts of members that have fallen silent.
func (g *Gossip) nextBeacons() map[eggs.NodeID]beacon {
	g.mu.Lock()
	defer g.mu.Unlock()
	due := map[eggs.NodeID]beacon{}
	// If the queue is this node's, any member may be told that this node is dead, so all need beacons.
	ownQueue := g.lateProbes >= 2 && time.Since(g.lastBeacon) < contactTime
	for id, m := range g.members {
		c := &m.contact
		if c.overruled {
			g.gone(id)
		}
		if ownQueue && m.view.State == Alive {
			c.ask()
		}
		asks := time.Since(c.late) < lateTime
		wanted := asks || time.Since(c.asked) < contactTime
		if wanted && id != g.cfg.Node && len(due) < maxBeacons {
			due[id] = beacon{from: g.cfg.Node, silence: min(time.Since(c.heard), contactTime), asks: asks}
		}
	}
	return due
}
