package raftgroup

import (
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
)

// readBatcher asks voters for their terms. A round is one frame to each peer, for the reads of all groups
// that came since the round before. While maxRounds rounds are in flight, reads wait for the next one.
type readBatcher struct {
	host *Host

	mu       sync.Mutex
	next     []*termCheck // one for each group
	inflight int
}

// termCheck is what the reads of one group in one round wait for.
type termCheck struct {
	g    *Group
	term uint64
	m    *members
	done chan struct{}
	err  error // valid when done is closed

	mu        sync.Mutex
	need      int // confirmations still missing
	spare     int // how many more voters may refuse
	over      bool
	undecided *atomic.Int32 // of its round
}

func newReadBatcher(h *Host) *readBatcher { return &readBatcher{host: h} }

// join adds a read to the next round. The caller must have recorded term and commit index before.
func (b *readBatcher) join(g *Group, term uint64, m *members) *termCheck {
	b.mu.Lock()
	a := g.nextCheck
	if a == nil || a.term != term || a.m != m {
		a = &termCheck{g: g, term: term, m: m, done: make(chan struct{})}
		g.nextCheck = a
		b.next = append(b.next, a)
	}
	round := b.takeLocked()
	b.mu.Unlock()
	b.sendRound(round)
	return a
}

// takeLocked returns the checks of the next round, if it may start now. The caller holds mu.
func (b *readBatcher) takeLocked() []*termCheck {
	if len(b.next) == 0 || b.inflight >= maxRounds {
		return nil
	}
	b.inflight++
	round := b.next
	b.next = nil
	for _, a := range round {
		if a.g.nextCheck == a {
			a.g.nextCheck = nil
		}
	}
	return round
}

// sendRound sends a round. It may run on a goroutine that reads a connection, and does not block.
func (b *readBatcher) sendRound(round []*termCheck) {
	for len(round) > 0 {
		part := round[:min(len(round), eggs.Groups)] // a term change may ask twice for a group
		round = round[len(part):]
		if len(round) > 0 {
			b.mu.Lock()
			b.inflight++
			b.mu.Unlock()
		}
		b.sendPart(part)
	}
}

func (b *readBatcher) sendPart(round []*termCheck) {
	b.host.counters.readRounds.Add(1)
	undecided := new(atomic.Int32)
	undecided.Store(int32(len(round)))
	byPeer := map[eggs.NodeID][]*termCheck{}
	for _, a := range round {
		a.undecided = undecided
		a.need, a.spare = a.m.quorum(), len(a.m.voters)-a.m.quorum()
		for _, n := range a.m.voters {
			if n == b.host.cfg.Node {
				a.need--
			} else {
				byPeer[n] = append(byPeer[n], a)
			}
		}
	}
	for n, asks := range byPeer {
		b.send(n, asks)
	}
}

var errNoMajority = errors.New("no majority confirms the leadership")

// send asks one peer about its terms; doc.go has the frame.
func (b *readBatcher) send(n eggs.NodeID, asks []*termCheck) {
	tell := func(body []byte, err error) {
		for i, a := range asks {
			yes := err == nil && len(body) == len(asks) && body[i] == 1
			if err == nil && !yes {
				// The voter is in another term. Raft ignores that in answers to heartbeats, and notices it only when
				// it sends an entry. Without one, a leader whose successor was not elected would lead on, and
				// refuse reads.
				a.g.announceCommit()
			}
			b.vote(a, yes)
		}
	}
	p := b.host.peer(n)
	if p == nil || !p.contact() {
		tell(nil, errNotConnected)
		return
	}
	l := p.current()
	if l == nil {
		tell(nil, errNotConnected)
		return
	}
	err := l.call(frameTermCheck, 0, shortCallTime, false, func(o []byte) []byte {
		o = binary.LittleEndian.AppendUint16(o, uint16(len(asks)))
		for _, a := range asks {
			o = binary.LittleEndian.AppendUint16(o, uint16(a.g.id))
			o = appendU64(o, a.term)
		}
		return o
	}, tell)
	if err != nil {
		tell(nil, err)
	}
}

// vote counts one voter's answer.
func (b *readBatcher) vote(a *termCheck, yes bool) {
	a.mu.Lock()
	if a.over {
		a.mu.Unlock()
		return
	}
	if yes {
		a.need--
	} else {
		a.spare--
	}
	if a.over = a.need <= 0 || a.spare < 0; !a.over {
		a.mu.Unlock()
		return
	}
	if a.need > 0 {
		a.err = errNoMajority
	}
	close(a.done)
	a.mu.Unlock()
	if a.undecided.Add(-1) > 0 {
		return
	}
	b.mu.Lock()
	b.inflight--
	round := b.takeLocked()
	b.mu.Unlock()
	b.sendRound(round)
}
