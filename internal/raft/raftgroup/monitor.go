package raftgroup

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// monitor detects failed nodes and gives groups without a leader a new one. It pings, decides which nodes are
// down, and tells that to the others. One goroutine does it all, so that its decisions agree with each other.
//
// This node reports another one down when its process is gone (redialling is refused), or when nothing was
// heard from it for Timers.Silent. One report has no consequence. When a majority of a group's voters reports
// the leader down, one of these voters takes the group over at once. So two nodes that can't reach each
// other, but are both reached by a third, never depose each other.
type monitor struct {
	host *Host
	wake chan struct{} // holds one

	mu      sync.Mutex
	downs   []eggs.NodeID // the nodes that we report down, in order
	version uint64        // how often downs was read: tells old reports from new ones
	agreed  []eggs.NodeID // see Host.Down

	// The rest belongs to run's goroutine.
	failovers     [eggs.Groups]failover
	relayed       relayed
	lastPass      int64
	nextPing      int64
	nextCheck     int64
	nextTable     int64
	recheckQuorum bool // the next pass checks all groups for a majority, even if all peers are in contact

	handingOver atomic.Bool // leaderships are being given away, since the state store fails
	slow        atomic.Bool // this node's link is: see slow_link.go

	log   logWatch
	links linkWatch
}

func newMonitor(h *Host) *monitor {
	mon := &monitor{host: h, wake: make(chan struct{}, 1)}
	mon.log.report.Store(uint32(logUnproven))
	return mon
}

// nudge starts the next pass now. It never blocks.
func (mon *monitor) nudge() {
	select {
	case mon.wake <- struct{}{}:
	default:
	}
}

// reports returns the nodes that we report down, and a version that rises with each call. The result must not
// be changed.
func (mon *monitor) reports() (downs []eggs.NodeID, version uint64) {
	mon.mu.Lock()
	defer mon.mu.Unlock()
	mon.version++
	return mon.downs, mon.version
}

// checkInterval is how often slow things are checked: balance, stuck replication, the state store.
const checkInterval = time.Second

// tableTime is how often a node sends its whole table of leaders, changed or not.
const tableTime = 10 * time.Second

func (mon *monitor) run() {
	defer mon.host.wg.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-mon.wake:
			time.Sleep(time.Millisecond) // what comes in bursts is handled together
		case <-mon.host.ctx.Done():
			return
		}
		timer.Reset(mon.pass())
	}
}

// pass checks everything once and returns how long to wait for the next pass.
func (mon *monitor) pass() time.Duration {
	h, now := mon.host, mon.host.now()
	t := &h.cfg.Timers
	peers, callers := h.peersAndCallers()
	if mon.lastPass != 0 && now-mon.lastPass > int64(2*t.Ping+t.Silent/4) {
		mon.forgiveSilence(peers, now)
		if mon.log.stalled.Load() == 0 { // nor is the device to blame for that time
			mon.log.runsSince = now
		}
	}
	mon.lastPass = now
	changed := mon.detectFailures(peers, now)
	groups := h.Groups()
	logChanged, nextLogCheck := mon.watchLog(groups, peers, now)
	if now >= mon.nextPing || changed || logChanged {
		mon.nextPing = now + int64(t.Ping)
		mon.judgeLinks(peers, now)
		for _, p := range peers {
			p.ping(now)
		}
	}
	if changed && len(h.mesh.Load().Relays) > 0 {
		h.leaders.announce()
	}
	mon.agreeOnFailures(peers, now)
	connected := slices.Concat(peers, callers)
	h.sendUpdates(connected)
	mon.relay(connected, 2*len(mon.downs) > len(peers), now >= mon.nextTable)
	mon.markNoQuorum(peers)
	again := min(mon.nextPing, mon.nextSilent(peers, now), nextLogCheck)
	for _, g := range groups {
		if at := mon.runFailover(g, now); at != 0 {
			again = min(again, at)
		}
	}
	if now >= mon.nextCheck {
		mon.nextCheck = now + int64(checkInterval)
		mon.recheckQuorum = true // recovers a change that was missed
		mon.rebalance(now)
		mon.checkState()
	}
	if now >= mon.nextTable { // recovers what was lost in transit
		mon.nextTable = now + int64(tableTime)
		for _, p := range peers {
			p.mu.Lock()
			p.tableStale = p.tableStale || len(groups) > 0 // a node without replicas has no news
			p.mu.Unlock()
		}
	}
	return max(time.Duration(again-h.now()), time.Millisecond)
}

// forgiveSilence is called when this process did not run for a while, since it was stopped or starved. What
// it did not hear in that time is not the fault of other nodes. A node that stays silent is reported a little
// later.
func (mon *monitor) forgiveSilence(peers []*peer, now int64) {
	grace := now - int64(mon.host.cfg.Timers.Silent)*3/4
	for _, p := range peers {
		if p.heard.Load() < grace {
			p.heard.Store(grace)
		}
	}
	mon.host.log.Warn("this process did not run", "for", time.Duration(now-mon.lastPass))
}

// detectFailures decides which nodes we report down, and returns whether that changed.
func (mon *monitor) detectFailures(peers []*peer, now int64) bool {
	var downs []eggs.NodeID
	for _, p := range peers {
		if mon.isDown(p, now) {
			downs = append(downs, p.id)
		}
	}
	slices.Sort(downs)
	mon.mu.Lock()
	old := mon.downs
	mon.downs = downs
	mon.mu.Unlock()
	return !slices.Equal(old, downs)
}

// nextSilent returns when the next peer will have been silent for too long, if it stays silent. Without it,
// that would be noticed with the next ping only.
func (mon *monitor) nextSilent(peers []*peer, now int64) int64 {
	next := now + int64(checkInterval)
	for _, p := range peers {
		at := p.heard.Load() + int64(mon.host.cfg.Timers.Silent) + int64(time.Millisecond)
		if at > now && at < next {
			next = at
		}
	}
	return next
}

// agreeOnFailures finds the nodes that Down returns.
func (mon *monitor) agreeOnFailures(peers []*peer, now int64) {
	mesh := mon.host.mesh.Load()
	agreed := mon.relayedDown(mesh.Relays)
	for _, down := range mon.downs {
		reports, all := 1, 1
		for _, w := range mesh.Witnesses {
			if w == mon.host.cfg.Node {
				continue
			}
			if all++; mon.reportsDown(w, down) {
				reports++
			}
		}
		if reports > max(all/2, 1) {
			agreed = append(agreed, down)
		}
	}
	slices.Sort(agreed)
	agreed = slices.Compact(agreed)
	for _, p := range peers {
		if slices.Contains(agreed, p.id) && !slices.Contains(mon.agreed, p.id) {
			p.mu.Lock()
			if !p.refused {
				p.flaps.record(now)
			}
			p.mu.Unlock()
		}
	}
	mon.mu.Lock()
	changed := !slices.Equal(agreed, mon.agreed)
	mon.agreed = agreed
	mon.mu.Unlock()
	if changed {
		mon.host.leaders.announce()
	}
}

// Down returns the nodes that this one and a majority of Mesh.Witnesses report down, and those that are down according
// to a relay, in order. A silent node is among them after about a second, before gossip gives it up. A node that
// nobody pings never is. The result must not be changed.
func (h *Host) Down() []eggs.NodeID {
	h.monitor.mu.Lock()
	defer h.monitor.mu.Unlock()
	return h.monitor.agreed
}

// isDown decides whether we report p down.
func (mon *monitor) isDown(p *peer, now int64) bool {
	t := &mon.host.cfg.Timers
	silent := time.Duration(now - p.heard.Load())
	p.mu.Lock()
	defer p.mu.Unlock()
	gone := p.refused && p.link == nil && p.inbound == nil
	down := gone || silent > t.Silent || p.hinted && silent > t.Silent/2
	if down == p.reported {
		return down
	}
	p.reported = down
	if down {
		p.takeover = takeover{after: now}
		if !gone {
			p.takeover.after += int64(p.flaps.takeoverDelay(now))
		}
		mon.host.log.Info("node is down", "node", p.id, "refused", gone, "silent", silent)
	} else {
		p.since = max(p.since, now)
		mon.host.log.Info("node is back", "node", p.id)
	}
	return down
}

// tablesAreFresh reports whether every voter in contact sent its table of leaders a moment ago, and asks
// those that did not.
func (mon *monitor) tablesAreFresh(voters []eggs.NodeID, now int64) bool {
	all := true
	for _, n := range voters {
		p := mon.peer(n)
		if p == nil || !p.contact() {
			continue
		}
		if age := time.Duration(now - p.tableAt.Load()); age < mon.host.cfg.Timers.Silent/2+p.roundTrip() {
			continue
		}
		all = false
		p.mu.Lock()
		first := !p.wantTable && now-p.askedAt > int64(mon.host.cfg.Timers.Ping)
		if first {
			p.wantTable, p.askedAt = true, now
		}
		p.mu.Unlock()
		if first {
			p.ping(now)
		}
	}
	return all
}

// reportsDown reports whether node n says that the node down is down.
func (mon *monitor) reportsDown(n, down eggs.NodeID) bool {
	if n == mon.host.cfg.Node {
		return slices.Contains(mon.downs, down) // run's goroutine is the only writer
	}
	p := mon.peer(n)
	if p == nil || !p.contact() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	fresh := mon.host.now()-p.downsAt < int64(mon.host.cfg.Timers.Silent)
	return fresh && slices.Contains(p.downs, down)
}

// peer returns what is known of a node, nil if nothing is. Unlike Host.peer it does not begin to dial it.
func (mon *monitor) peer(n eggs.NodeID) *peer {
	mon.host.mu.Lock()
	defer mon.host.mu.Unlock()
	return mon.host.peers[n]
}

// inContact reports whether we and n hear each other; n may be ourselves.
func (mon *monitor) inContact(n eggs.NodeID) bool {
	if n == mon.host.cfg.Node {
		return true
	}
	p := mon.peer(n)
	return p != nil && p.contact()
}

// markNoQuorum marks the groups that this node leads without contact to a majority. Their callers get
// Unavailable at once; raft itself would let them wait.
func (mon *monitor) markNoQuorum(peers []*peer) {
	// Each peer is sampled once, for all groups. A peer that was lost and found again between two samples
	// would leave a group marked forever.
	whole := true
	reached := []eggs.NodeID{mon.host.cfg.Node}
	for _, p := range peers {
		if p.contact() {
			reached = append(reached, p.id)
		} else {
			whole = false
		}
	}
	if whole && !mon.recheckQuorum { // nearly always
		return
	}
	mon.recheckQuorum = !whole
	for _, g := range mon.host.Groups() {
		if g.leadership.Load() == nil {
			continue
		}
		m := g.members()
		n := 0
		for _, v := range m.voters {
			if slices.Contains(reached, v) {
				n++
			}
		}
		cut := n < m.quorum()
		if g.noQuorum.Swap(cut) != cut {
			mon.host.log.Info("contact to a majority", "group", g.id, "lost", cut)
		}
	}
}
