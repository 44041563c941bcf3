package raftgroup

import (
	"encoding/binary"
	"fmt"
	"slices"

	"eggsfs/eggs"
)

// A node that is not connected to all leaders subscribes at relays, by a bit in its pings. A relay sends it the rows of
// its table that change, whoever the leader is, and the nodes that are down.
//
// A relay never sends that a group has no leader. Within a term a subscriber's row therefore changes only once by what
// relays say, in whatever order their frames arrive.

// relayStatus is what a relay says besides the leaders.
type relayStatus struct {
	isolated bool          // it reports most of its peers down, so its table may be old
	down     []eggs.NodeID // what its Down returns
}

// relayed is what a relay's subscribers have been sent.
type relayed struct {
	relayStatus
	rows [eggs.Groups]leaderRow
}

// relay sends the subscribers among peers what has changed. New ones get the whole table, and with whole all do.
func (mon *monitor) relay(peers []*peer, isolated, whole bool) {
	var subscribers []*inbound
	for _, p := range peers {
		p.mu.Lock()
		in := p.inbound
		p.mu.Unlock()
		switch {
		case in == nil:
		case in.subscribed.Load():
			subscribers = append(subscribers, in)
		default:
			in.current = false
		}
	}
	if len(subscribers) == 0 {
		return
	}
	old, now := mon.relayed, relayed{relayStatus: relayStatus{isolated, mon.agreed}}
	mon.host.leaders.mu.Lock()
	now.rows = mon.host.leaders.rows
	mon.host.leaders.mu.Unlock()
	mon.relayed = now
	changed := now.rows != old.rows || now.isolated != old.isolated || !slices.Equal(now.down, old.down)
	for _, in := range subscribers {
		has := &old.rows
		if whole || !in.current {
			has = &[eggs.Groups]leaderRow{}
		} else if !changed {
			continue
		}
		in.current = in.out.put(frameRelay, 0, 0, false, func(b []byte) []byte { return now.append(b, has) }) == nil
	}
}

// append writes the body of a relay frame for a subscriber that has some rows already; doc.go has the format.
func (r *relayed) append(b []byte, has *[eggs.Groups]leaderRow) []byte {
	b = binary.LittleEndian.AppendUint16(appendBool(b, r.isolated), uint16(len(r.down)))
	for _, n := range r.down {
		b = appendU64(b, uint64(n))
	}
	var rows []announcement
	for g, row := range r.rows {
		if row.node != 0 && row != has[g] {
			rows = append(rows, announcement{eggs.GroupID(g), row})
		}
	}
	return appendRows(b, rows)
}

// takeRelayed learns from a relay frame.
func (h *Host) takeRelayed(l *link, body []byte) error {
	r := cursor{b: body}
	status := relayStatus{isolated: r.u8() == 1}
	n := int(r.u16())
	if n > maxPeers {
		return fmt.Errorf("%w: %d nodes relayed as down", errMalformed, n)
	}
	for range n {
		status.down = append(status.down, eggs.NodeID(r.u64()))
	}
	rows, err := parseRows(&r)
	if err != nil {
		return err
	}
	// A voter hears from the other voters directly. A relay's late claim that one leads would delay an election.
	rows = slices.DeleteFunc(rows, func(a announcement) bool {
		if g := h.Group(a.group); g != nil {
			if m := g.members(); m.votes && slices.Contains(m.voters, a.row.node) {
				return true
			}
		}
		return a.row.node == 0 || a.row.node == h.cfg.Node
	})
	l.peer.mu.Lock()
	changed := l.relay.isolated != status.isolated
	l.relay = status
	l.peer.mu.Unlock()
	t := h.leaders
	t.mu.Lock()
	for _, a := range rows {
		if old := t.rows[a.group]; a.row.term > old.term || a.row.term == old.term && old.node == 0 {
			t.rows[a.group], changed = a.row, true
		}
	}
	if changed {
		t.publish()
	}
	t.mu.Unlock()
	h.monitor.nudge()
	return nil
}

// relayedDown returns the nodes that are down according to a relay, except those that answer us.
func (mon *monitor) relayedDown(relays []eggs.NodeID) (down []eggs.NodeID) {
	for _, id := range relays {
		if p := mon.peer(id); p != nil && p.contact() {
			p.mu.Lock()
			if p.link != nil {
				down = append(down, p.link.relay.down...)
			}
			p.mu.Unlock()
		}
	}
	return slices.DeleteFunc(down, mon.inContact)
}

// FailedRelays returns those of Mesh.Relays that this node reports down, or that are cut off from most of their peers.
// The caller should name others in addition.
func (h *Host) FailedRelays() (failed []eggs.NodeID) {
	for _, id := range h.mesh.Load().Relays {
		if p := h.monitor.peer(id); p != nil {
			p.mu.Lock()
			if p.reported || p.link != nil && p.link.relay.isolated {
				failed = append(failed, id)
			}
			p.mu.Unlock()
		}
	}
	return failed
}
