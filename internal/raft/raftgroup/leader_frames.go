package raftgroup

import (
	"encoding/binary"
	"fmt"

	"eggsfs/eggs"
)

// A table frame: u8 whole, u64 incarnation, u64 version, u16 count, then of each
// row u16 group, u64 node, u64 term. A whole table has every row whose leader
// the sender is, or is in contact with; what is missing it does not lead, unless a
// later version came first: tables travel on both connections of two nodes.

type announcement struct {
	group eggs.GroupID
	row   leaderRow
}

func (h *Host) appendTable(b []byte, whole bool, version uint64, rows []announcement) []byte {
	return appendRows(appendU64(appendBool(b, whole), h.incarnation, version), rows)
}

func appendRows(b []byte, rows []announcement) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(len(rows)))
	for _, r := range rows {
		b = binary.LittleEndian.AppendUint16(b, uint16(r.group))
		b = appendU64(b, uint64(r.row.node), r.row.term)
	}
	return b
}

// parseRows reads the rows with which a table or a relay frame ends.
func parseRows(r *cursor) ([]announcement, error) {
	n := int(r.u16())
	if n > 2*eggs.Groups {
		return nil, fmt.Errorf("%w: table of %d rows", errMalformed, n)
	}
	rows := make([]announcement, 0, n)
	for range n {
		a := announcement{group: eggs.GroupID(r.u16())}
		a.row = leaderRow{node: eggs.NodeID(r.u64()), term: r.u64()}
		if a.group >= eggs.Groups {
			return nil, fmt.Errorf("%w: table of group %d", errMalformed, a.group)
		}
		rows = append(rows, a)
	}
	return rows, r.err("table")
}

// sendTable puts our whole table into o; it is the first frame after the greetings.
func (h *Host) sendTable(o *outbox) {
	live := map[eggs.NodeID]bool{0: false, h.cfg.Node: true}
	rows := make([]announcement, 0, eggs.Groups)
	h.updatesMu.Lock()
	version := h.updatesVersion // before the table is read: it is this new, or newer
	h.updatesMu.Unlock()
	h.leaders.mu.Lock()
	table := h.leaders.rows
	h.leaders.mu.Unlock()
	for i, r := range table {
		ok, seen := live[r.node]
		if !seen {
			ok = h.monitor.inContact(r.node)
			live[r.node] = ok
		}
		if ok {
			rows = append(rows, announcement{eggs.GroupID(i), r})
		}
	}
	// If the queue is full, the connection is about to end.
	_ = o.put(frameTable, 0, 0, false, func(b []byte) []byte {
		return h.appendTable(b, true, version, rows)
	})
}

// takeTable learns from a table frame.
func (h *Host) takeTable(p *peer, body []byte) error {
	from := p.id
	r := cursor{b: body}
	whole, incarnation, version := r.u8() == 1, r.u64(), r.u64()
	rows, err := parseRows(&r)
	if err != nil {
		return err
	}
	var claims [eggs.Groups]bool
	for _, a := range rows {
		claims[a.group] = claims[a.group] || a.row.node == from
	}
	changed := false
	t := h.leaders
	t.mu.Lock()
	for _, a := range rows {
		if a.row.node != h.cfg.Node { // this node knows itself what it leads
			changed = t.learnLocked(from, a.group, a.row) || changed
		}
	}
	if changed {
		t.publish()
	}
	t.mu.Unlock()
	p.mu.Lock()
	newest := p.tables.newest(incarnation, version)
	p.mu.Unlock()
	if newest && whole {
		t.dropClaims(from, &claims)
	}
	if changed || whole {
		h.monitor.nudge()
	}
	return nil
}

// announce tells all peers soon that this node leads a group, or no longer does.
func (h *Host) announce(g eggs.GroupID, row leaderRow) {
	h.leaders.learn(h.cfg.Node, g, row)
	h.updatesMu.Lock()
	h.updates = append(h.updates, announcement{g, row})
	h.updatesVersion++
	h.updatesMu.Unlock()
	h.monitor.nudge()
}

// sendUpdates sends what was announced since the last time. A peer whose queue is full gets the whole table
// later.
func (h *Host) sendUpdates(peers []*peer) {
	h.updatesMu.Lock()
	updates, version := h.updates, h.updatesVersion
	h.updates = nil
	h.updatesMu.Unlock()
	for len(updates) > 0 {
		part := updates[:min(len(updates), eggs.Groups)]
		updates = updates[len(part):]
		for _, p := range peers {
			p.mu.Lock()
			l, in := p.link, p.inbound
			p.mu.Unlock()
			fill := func(b []byte) []byte { return h.appendTable(b, false, version, part) }
			// Over both connections: one may hang before the other does.
			if l != nil && l.out.put(frameTable, 0, 0, false, fill) != nil {
				p.mu.Lock()
				p.tableStale = true
				p.mu.Unlock()
			}
			if in != nil {
				_ = in.out.put(frameTable, 0, 0, false, fill)
			}
		}
	}
}
