package raftgroup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/eggs"
)

// peer is another node: the connection that we dialled to it, which carries our requests for all groups, and
// what is known of its health. Its own requests come on a connection that it dialled; see inbound.
type peer struct {
	host *Host
	id   eggs.NodeID
	name raftName

	passive bool // it dials us, and we do not dial it; Host.mu guards it

	heard atomic.Int64 // Host.now of the last sign of life on either connection
	acked atomic.Int64 // the same of our connection only: it hears us, and we hear it

	tableAt atomic.Int64 // the same of the last ping that brought its table

	speed linkSpeed

	refusal struct { // as logged last; dialLoop's own
		why string // it did not accept us
		at  time.Time
	}

	redial chan struct{} // holds one: dial now
	gone   chan struct{} // closed when this peer is forgotten

	mu           sync.Mutex
	link         *link         // nil while there is none
	up           chan struct{} // closed while there is one
	connected    bool          // its table came on this link: it is in contact
	since        int64         // Host.now since when it is in contact, neither silent nor behind a backlog
	incarnation  uint64        // of its process, as of the last connection
	refused      bool          // the last dial said that no process listens
	says         selfReport    // in its last ping
	downs        []eggs.NodeID // the nodes that it reports down
	downsAt      int64         // when it said so
	wantTable    bool          // the next ping asks for its table
	askedAt      int64         // when a ping last did
	heartbeats   []heartbeat   // heartbeats for the next round
	heartbeatsAt int64         // when that round begins
	tableStale   bool          // a part of our table was lost in transit: send all of it
	inbound      *inbound      // its connection to us
	tables       sequence      // of tables from it
	pings        sequence      // of pings and answers to them
	hinted       bool          // gossip considers it dead
	reported     bool          // we report it down
	takeover     takeover      // of its groups, while we report it down
	flaps        flaps         // how often it fell silent lately
}

// takeover is the state of the failover of a peer's groups.
type takeover struct {
	after  int64 // from when on they may be taken over
	logged bool  // an event was logged that they are
}

// sequence tells new messages from late ones: a node sends the same kind on two connections.
type sequence struct {
	incarnation uint64
	version     uint64 // the newest that came of it
}

// newest records a version, and reports whether no later one came before.
func (s *sequence) newest(incarnation, version uint64) bool {
	if s.incarnation != incarnation {
		*s = sequence{incarnation: incarnation}
	}
	late := version < s.version
	s.version = max(s.version, version)
	return !late
}

// heartbeat is one that waits for the next round.
type heartbeat struct {
	group eggs.GroupID
	id    uint64
	term  uint64
}

func newPeer(h *Host, id eggs.NodeID) *peer {
	p := &peer{
		host: h, id: id, name: newRaftName(id), up: make(chan struct{}),
		redial: make(chan struct{}, 1), gone: make(chan struct{}),
	}
	p.heard.Store(h.now())
	return p
}

// dialLoop keeps a connection to the peer for as long as the peer and the host exist.
func (p *peer) dialLoop() {
	defer p.host.wg.Done()
	wait := time.Duration(0)
	for {
		if wait > 0 {
			t := time.NewTimer(wait)
			select {
			case <-t.C:
			case <-p.redial:
			case <-p.gone:
			case <-p.host.ctx.Done():
			}
			t.Stop()
		}
		select {
		case <-p.gone:
			return
		case <-p.host.ctx.Done():
			return
		default:
		}
		worked, err := p.connect()
		if worked {
			wait = 0
			continue
		}
		wait = min(max(2*wait, redialMin), redialMax)
		if errors.Is(err, eggs.WrongCluster) || errors.Is(err, eggs.Version) {
			p.logRefusal(err)
			wait = redialMax
		}
	}
}

// refusalLogInterval is after how long it is logged once more that a node does not accept us.
const refusalLogInterval = 10 * time.Minute

// logRefusal logs why a node of the cluster does not accept us: once for each reason, and periodically after that.
func (p *peer) logRefusal(err error) {
	if p.host.notePredecessor(err) {
		return
	}
	p.host.mu.Lock()
	wanted := p.host.wanted[p.id]
	p.host.mu.Unlock()
	if now := time.Now(); wanted && (err.Error() != p.refusal.why || now.Sub(p.refusal.at) > refusalLogInterval) {
		p.refusal.why, p.refusal.at = err.Error(), now
		p.host.log.Warn("a node does not accept us", "node", p.id, "err", err)
	}
}

// connect dials once. If that works it serves the connection until it ends.
func (p *peer) connect() (worked bool, err error) {
	conn, r, welcome, err := p.host.dial(p.id, false)
	if err != nil {
		refused := errors.Is(err, syscall.ECONNREFUSED)
		p.mu.Lock()
		changed := refused && !p.refused
		p.refused = refused
		p.mu.Unlock()
		if changed {
			p.host.monitor.nudge()
		}
		return false, err
	}
	l := &link{peer: p, out: newOutbox(conn, &p.host.counters), calls: map[uint64]*call{}}
	p.host.wg.Go(l.out.run)
	stop := context.AfterFunc(p.host.ctx, l.out.close)
	defer stop()
	p.attach(l, welcome.incarnation)
	p.closeIfForgotten(l.out)
	err = l.read(r)
	p.detach(l)
	if errors.Is(err, errMalformed) {
		p.host.log.Warn("closing a raft connection", "node", p.id, "err", err)
	}
	return true, err
}

// attach makes l the connection to the peer, and sends our table over it.
func (p *peer) attach(l *link, incarnation uint64) {
	p.markHeard(true)
	p.mu.Lock()
	p.link, p.refused, p.connected = l, false, false
	reborn := p.incarnation != incarnation
	p.incarnation = incarnation
	if reborn {
		p.downs = nil
	}
	p.mu.Unlock()
	if reborn {
		p.host.leaders.restarted(p.id)
	}
	p.host.sendTable(l.out)
}

// markConnected is called when the peer's table came. From then on the peer is in contact.
func (p *peer) markConnected(l *link) {
	p.mu.Lock()
	fresh := p.link == l && !p.connected
	if fresh {
		p.connected, p.since = true, p.host.now()
		p.heartbeatsAt = p.since + int64(p.host.cfg.Timers.Ping) // groups that waited for the peer send theirs soon
		close(p.up)
	}
	p.mu.Unlock()
	if fresh {
		p.host.log.Debug("met", "node", p.id)
		if g := p.host.Group(eggs.CDCGroup); g != nil {
			g.announceCommit() // the peer may have missed a commit
		}
		p.host.monitor.nudge()
	}
}

// detach ends l, and fails all calls on it.
func (p *peer) detach(l *link) {
	l.out.close()
	l.window.close()
	p.mu.Lock()
	p.link = nil
	if p.connected {
		p.connected = false
		p.up = make(chan struct{})
	}
	p.heartbeats = nil
	p.mu.Unlock()
	l.mu.Lock()
	l.lost = true
	calls := l.calls
	l.calls = nil
	l.mu.Unlock()
	for _, c := range calls {
		c.done(nil, errLinkLost)
	}
	p.host.monitor.nudge()
}

// markHeard records a sign of life. ours says that it came on the connection that we dialled.
func (p *peer) markHeard(ours bool) {
	now := p.host.now()
	p.heard.Store(now)
	if ours {
		p.acked.Store(now)
	}
}

// contact reports whether p is connected, and hears us.
func (p *peer) contact() bool {
	p.mu.Lock()
	met := p.connected
	p.mu.Unlock()
	return met && p.host.now()-p.acked.Load() < int64(p.host.cfg.Timers.Silent)
}

// current returns the connection, or nil.
func (p *peer) current() *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.link
}

var (
	errNoAnswer     = errors.New("no answer in time")
	errNotConnected = errors.New("not connected")
	errDeposed      = errors.New("the term of this append is over")
)

// redialNow ends the back-off between two attempts to dial.
func (p *peer) redialNow() {
	select {
	case p.redial <- struct{}{}:
	default:
	}
}
