package gossip

import (
	"errors"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"eggsfs/eggs"
)

// departure is the broadcast that tells a member's leaving from its death. memberlist does not tell its delegates
// which of the two it was, and its own message replaces the last announcement in every queue, so the meta can't
// say it either.
type departure struct {
	node  eggs.NodeID
	start int64 // NodeInfo.Start of the process that leaves
}

// departureChunk names a departure in the queue of broadcasts. No record has a chunk of that number.
const departureChunk = math.MaxUint32

func (d departure) encode() []byte {
	return appendUint(appendFixed(nil, 1, uint64(d.node)), 7, uint64(d.start))
}

func decodeDeparture(b []byte) (d departure, ok bool) {
	err := fields(b, func(n protowire.Number, v uint64, _ []byte) error {
		switch n {
		case 1:
			d.node = eggs.NodeID(v)
		case 7:
			d.start = int64(v)
		}
		return nil
	})
	return d, err == nil && d.node != 0 && d.start != 0
}

// Leave tells the others that this node stops, and waits until that was broadcast, at most for timeout.
func (g *Gossip) Leave(timeout time.Duration) {
	g.departed(departure{g.cfg.Node, g.start})
	half := max(timeout/2, time.Millisecond) // the first half gives the departure a head start
	err := errors.Join(g.list.UpdateNode(half), g.list.Leave(half))
	if err != nil {
		g.cfg.Logger.Info("left without an answer", "error", err)
	}
}

// departed records a departure, before or after memberlist reports the member gone, and broadcasts it if it is new.
// The departure of another process than the member's current one is ignored.
func (g *Gossip) departed(d departure) {
	g.mu.Lock()
	m := g.members[d.node]
	isNew := m != nil && m.view.Start == d.start && m.departed != d.start
	if isNew {
		m.departed = d.start
		if m.view.State == Dead {
			m.view.State = Left
			g.publish()
		}
	}
	g.mu.Unlock()
	if isNew {
		g.broadcast(d.node, departureChunk, d.encode())
	}
}
