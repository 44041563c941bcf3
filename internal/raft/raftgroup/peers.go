package raftgroup

import (
	"slices"

	"eggsfs/eggs"
)

// peer returns what is known of another node, and begins to dial it: a group's configuration may name a node before
// gossip does. It returns nil for this node itself, when the host is closed, and when there are maxPeers already.
func (h *Host) peer(id eggs.NodeID) *peer {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.peerLocked(id)
	if p != nil && p.passive && !h.closed {
		p.passive = false
		p.heard.Store(h.now()) // it has the usual time to be heard
		h.wg.Add(1)
		go p.dialLoop()
	}
	return p
}

// caller is peer for a node that has dialled us. That alone is no reason to dial or ping it.
func (h *Host) caller(id eggs.NodeID) *peer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.peerLocked(id)
}

func (h *Host) peerLocked(id eggs.NodeID) *peer {
	if p := h.peers[id]; p != nil {
		return p
	}
	if id == 0 || id == h.cfg.Node || h.closed || len(h.peers) >= maxPeers {
		return nil
	}
	p := newPeer(h, id)
	p.passive = true
	h.peers[id] = p
	return p
}

// allPeers returns the nodes that we dial.
func (h *Host) allPeers() []*peer {
	dialled, _ := h.peersAndCallers()
	return dialled
}

// peersAndCallers returns the nodes that we dial, and those that only dial us.
func (h *Host) peersAndCallers() (dialled, callers []*peer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range h.peers {
		if p.passive {
			callers = append(callers, p)
		} else {
			dialled = append(dialled, p)
		}
	}
	return dialled, callers
}

// Mesh names the nodes that this one dials and pings, besides the members of its groups.
type Mesh struct {
	Peers     []eggs.NodeID
	Witnesses []eggs.NodeID // of the Peers: with this node, their majority decides what Down returns
	Relays    []eggs.NodeID // are asked for the leaders of all groups, and for what their Down returns
}

// SetMesh keeps this node connected to the nodes of m and to the members of its groups. Other nodes are forgotten,
// unless they keep up a connection that only they have dialled. It should be called every few seconds. The slices must
// not be changed afterwards.
func (h *Host) SetMesh(m Mesh) {
	wanted := map[eggs.NodeID]bool{}
	for _, id := range slices.Concat(m.Peers, m.Relays) {
		wanted[id] = true
	}
	for _, g := range h.Groups() {
		for _, s := range g.configuration().Servers {
			wanted[nodeOf(s.ID)] = true
		}
	}
	for id := range wanted {
		h.peer(id)
	}
	h.mesh.Store(&m)
	var gone []*peer
	h.mu.Lock()
	h.wanted = wanted
	for id, p := range h.peers {
		if !wanted[id] && (!p.passive || h.now()-p.heard.Load() > int64(h.cfg.Timers.Hung)) {
			delete(h.peers, id)
			gone = append(gone, p)
		}
	}
	h.mu.Unlock()
	for _, p := range gone {
		p.forget()
	}
}

// forget ends the connections of a peer that the host no longer lists.
func (p *peer) forget() {
	close(p.gone)
	p.mu.Lock()
	l, in := p.link, p.inbound
	p.mu.Unlock()
	if l != nil {
		l.out.close()
	}
	if in != nil {
		in.out.close()
	}
}

// closeIfForgotten ends a connection that was made while the peer was being forgotten. Nothing else would.
func (p *peer) closeIfForgotten(o *outbox) {
	select {
	case <-p.gone:
		o.close()
	default:
	}
}

// Hint tells what gossip knows of a node. A node that gossip believes dead is reported down sooner; one that
// is alive is dialled at once.
func (h *Host) Hint(node eggs.NodeID, dead bool) {
	h.mu.Lock()
	p := h.peers[node]
	h.mu.Unlock()
	if p == nil {
		return
	}
	p.mu.Lock()
	p.hinted = dead
	p.mu.Unlock()
	if !dead {
		p.redialNow()
	}
	h.monitor.nudge()
}
