package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"eggsfs/eggs"
)

// Timings.
const (
	// refreshEvery is how often this node samples its own state: free space and load reach the others after little more
	// than that.
	refreshEvery = 5 * time.Second
	// reconnectEvery is how often one dead member is dialed: less brings a healed
	// partition together sooner and costs more dials that nobody answers.
	reconnectEvery = 2 * time.Second
	// streamTime bounds one exchange of states.
	streamTime = 3 * time.Second
	// retransmit is how often a record is sent, times the logarithm of the members: with more,
	// fewer members miss it and have to fetch it.
	retransmit = 6
	// maxJoining is how many addresses are joined at a time.
	maxJoining = 8
)

// Config says who this node is and how it reaches others.
type Config struct {
	Node      eggs.NodeID
	Cluster   eggs.ClusterID // must be known: a newcomer learns it from a hello
	Advertise string         // HOST:PORT of this node
	Seeds     []string       // HOST:PORT to dial while members are missing; names may lead elsewhere later
	Keys      [][]byte       // auth.Key.GossipKeys: the one to seal with first
	Dial      func(ctx context.Context, addr string) (net.Conn, error)
	UDP       net.PacketConn   // closed by Close
	Self      func() NodeInfo  // what to say of this node; called periodically
	Clock     func() eggs.Time // default: the machine's
	Logger    *slog.Logger     // default: discard

	// SameID, if set, gets each announcement of this node's id that has another Start: of an earlier run, or of a
	// clone. It must not block or call the Gossip.
	SameID func(NodeInfo)
}

// Gossip is this node's membership. It is safe for concurrent use.
type Gossip struct {
	cfg       Config
	start     int64 // NodeInfo.Start of this process
	list      *memberlist.Memberlist
	ring      *memberlist.Keyring
	transport *transport
	bridge    *bridge
	queue     *memberlist.TransmitLimitedQueue
	view      atomic.Pointer[View] // nil: it has changed
	alive     atomic.Int64

	mu       sync.Mutex
	members  map[eggs.NodeID]*member // this node's too
	meta     []byte                  // what this node announces
	changed  chan struct{}           // closed by publish
	roster   Roster
	recorded time.Time // when this node's record was last broadcast
	repeat   int       // how many of the next refreshes broadcast it in any case

	lateProbes int       // in a row, up to the last probe; mu
	lastBeacon time.Time // when one arrived from any member; mu

	beaconsDue chan struct{} // capacity 1: wakes sendBeacons

	push     chan struct{} // capacity 1: read Self and broadcast what changed
	dialing  atomic.Bool   // reconnect is under way
	fetching atomic.Bool   // exchange is
	epoch    atomic.Int64  // NodeInfo.Epoch of this node, announced or not
	version  atomic.Uint64 // of this node's record
	quit     chan struct{}
	once     sync.Once
	done     chan struct{}
}

// Open starts to gossip, alone until Join or until another joins this node.
func Open(cfg Config) (*Gossip, error) {
	invalid := func(text string) error { return eggs.E("gossip.Open", eggs.Invalid, text) }
	switch {
	case cfg.Node == 0 || cfg.Cluster == 0:
		return nil, invalid("a node id and a cluster id are needed")
	case cfg.Dial == nil || cfg.UDP == nil || cfg.Self == nil:
		return nil, invalid("Dial, UDP and Self are needed")
	case len(cfg.Keys) == 0:
		return nil, invalid("a gossip key is needed")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Clock == nil {
		cfg.Clock = func() eggs.Time { return eggs.TimeOf(time.Now()) }
	}
	g := &Gossip{
		cfg: cfg, members: map[eggs.NodeID]*member{}, changed: make(chan struct{}),
		push: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{}), repeat: repeats,
		beaconsDue: make(chan struct{}, 1),
	}
	self := g.self()
	g.start = self.Start
	g.meta = (&meta{cluster: cfg.Cluster, info: self}).encode()
	if len(g.meta) > maxMeta {
		return nil, invalid(fmt.Sprintf("address, http, domain and version take %d bytes; "+
			"the limit is %d", len(g.meta), maxMeta))
	}
	if len(self.Disks) > maxDisks {
		return nil, invalid(fmt.Sprintf("more than %d disks", maxDisks))
	}
	var err error
	if g.ring, err = memberlist.NewKeyring(cfg.Keys, cfg.Keys[0]); err != nil {
		return nil, &eggs.Error{Op: "gossip.Open", Kind: eggs.Invalid, Err: err}
	}
	label := "eggs " + cfg.Cluster.String()
	g.bridge = newBridge(cfg.Logger)
	g.bridge.late = g.probeWasLate
	g.transport = newTransport(&g.cfg, label)
	mc := g.listConfig(label)
	g.queue = &memberlist.TransmitLimitedQueue{
		NumNodes:       func() int { return int(g.alive.Load()) },
		RetransmitMult: retransmit,
	}
	if g.list, err = memberlist.Create(mc); err != nil {
		g.transport.Shutdown()
		return nil, &eggs.Error{Op: "gossip.Open", Kind: eggs.Invalid, Err: err}
	}
	g.transport.listen()
	g.refresh()
	go g.run()
	return g, nil
}

// listConfig sets memberlist up; see Timing in the package comment.
func (g *Gossip) listConfig(label string) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	d := delegate{g}
	c.Name = g.cfg.Node.String()
	c.Transport = g.transport
	c.Label, c.Keyring = label, g.ring
	c.Delegate, c.Events, c.Alive, c.Ping = d, d, d, d
	c.DelegateProtocolMin, c.DelegateProtocolMax, c.DelegateProtocolVersion = 1, 1, 1
	c.Logger = g.bridge.logger()
	c.EnableCompression = false // packets are small, and CPU costs more than bandwidth
	c.TCPTimeout = streamTime
	// Less finds the dead sooner, costs CPU on every node, and mistakes a starved machine for a dead one.
	c.ProbeInterval, c.ProbeTimeout = 400*time.Millisecond, 200*time.Millisecond
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = 3, 2
	c.AwarenessMaxMultiplier = 4
	c.GossipInterval = 200 * time.Millisecond
	c.PushPullInterval = 0 // see sync
	return c
}

func (g *Gossip) now() eggs.Time { return g.cfg.Clock() }

// self is what the node says of itself, with the fields that Config decides.
func (g *Gossip) self() NodeInfo {
	s := g.cfg.Self()
	s.ID, s.Addr = g.cfg.Node, g.cfg.Advertise
	s.Disks = slices.Clone(s.Disks)
	return s
}

// SetKeys replaces the keys while the cluster's key is replaced. As in Config.Keys, the first one seals.
func (g *Gossip) SetKeys(keys [][]byte) error {
	var err error
	for _, k := range keys {
		err = errors.Join(err, g.ring.AddKey(k))
	}
	err = errors.Join(err, g.ring.UseKey(keys[0]))
	for _, old := range g.ring.GetKeys() {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, old) }) {
			err = errors.Join(err, g.ring.RemoveKey(old))
		}
	}
	if err != nil {
		return &eggs.Error{Op: "gossip.SetKeys", Kind: eggs.Invalid, Err: err}
	}
	return nil
}

// ServeConn takes a stream that a peer opened, and returns at once.
func (g *Gossip) ServeConn(conn net.Conn) { g.transport.serve(conn) }

// Update says that Self has changed. The change is broadcast at once, unless it is small and the
// cluster large.
func (g *Gossip) Update() { g.poke(g.push) }

func (g *Gossip) poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Join exchanges states with the nodes at some addresses, and returns how many answered. When
// none did it fails: with Kind Permission if one refused the key, otherwise Unavailable. Beyond the first maxJoining
// addresses, it skips those of members that it has learned to be alive, and counts them as having answered.
func (g *Gossip) Join(ctx context.Context, addrs []string) (int, error) {
	type result struct {
		addr string
		err  error
	}
	results := make(chan result, len(addrs))
	slots := make(chan struct{}, maxJoining)
	var begun atomic.Int64
	n := 0
	for _, addr := range addrs {
		if addr == g.cfg.Advertise || addr == "" {
			continue
		}
		n++
		go func() {
			select {
			case slots <- struct{}{}:
				r := result{addr: addr}
				if begun.Add(1) <= maxJoining || !g.livesAt(addr) {
					r.err = g.joinOne(addr)
				}
				results <- r
				<-slots
			case <-ctx.Done():
				results <- result{addr, ctx.Err()}
			}
		}()
	}
	joined := 0
	var worst error
	var texts []string
	for range n {
		select {
		case r := <-results:
			if r.err == nil {
				joined++
				continue
			}
			texts = append(texts, r.addr+": "+r.err.Error())
			if worst == nil || errors.Is(r.err, eggs.Permission) {
				worst = r.err
			}
		case <-ctx.Done():
			texts = append(texts, ctx.Err().Error())
		}
	}
	if joined > 0 || n == 0 {
		return joined, nil
	}
	e := &eggs.Error{
		Op: "gossip.Join", Kind: eggs.Unavailable,
		Err: errors.New(strings.Join(texts, "; ")),
	}
	if errors.Is(worst, eggs.Permission) {
		e.Kind = eggs.Permission
	}
	return 0, e
}

// livesAt reports whether a living member has an address.
func (g *Gossip) livesAt(addr string) bool {
	return slices.ContainsFunc(g.View().Nodes, func(n NodeView) bool { return n.State == Alive && n.Addr == addr })
}

// joinOne exchanges states with the node at an address. memberlist does not let it be canceled.
func (g *Gossip) joinOne(addr string) error {
	name, n := g.transport.joinName(addr)
	_, err := g.list.Join([]string{name})
	if err == nil {
		return nil
	}
	if dialed := g.transport.joinError(n); dialed != nil {
		return dialed
	}
	return fmt.Errorf("the exchange was broken off (is it of another cluster?): %w", err)
}

// run broadcasts what changes here, exchanges states, and dials missing members.
func (g *Gossip) run() {
	defer close(g.done)
	var beacons sync.WaitGroup
	defer beacons.Wait()
	beacons.Go(g.sendBeacons)
	refresh := time.NewTicker(refreshEvery)
	defer refresh.Stop()
	reconnect := time.NewTicker(reconnectEvery)
	defer reconnect.Stop()
	exchange := time.NewTimer(minSyncEvery + rand.N(minSyncEvery))
	defer exchange.Stop()
	for {
		select {
		case <-g.quit:
			return
		case <-g.push:
			g.refresh()
		case <-refresh.C:
			g.refresh()
		case <-reconnect.C:
			g.reconnect()
			g.fetchFirstRecord()
		case <-exchange.C:
			g.sync()
			exchange.Reset(g.syncEvery())
		}
	}
}

// refresh reads Self and broadcasts the changes that are due.
func (g *Gossip) refresh() {
	self := g.self()
	self.Disks = self.Disks[:min(len(self.Disks), maxDisks)]
	if self.Clock == 0 {
		self.Clock = g.now()
	}
	g.mu.Lock()
	m := g.members[g.cfg.Node]
	if m == nil { // memberlist.Create has announced this node
		g.mu.Unlock()
		return
	}
	announce := g.announcementDue(self)
	var chunks [][]byte
	if g.recordDue(m.view.Disks, self.Disks) {
		g.recorded = time.Now()
		m.version = max(m.version+1, uint64(g.recorded.UnixNano()))
		g.version.Store(m.version)
		m.view.Disks, m.view.Clock = self.Disks, self.Clock
		r := record{node: g.cfg.Node, version: m.version, clock: self.Clock, disks: self.Disks}
		chunks = r.split()
		g.publish()
	}
	g.mu.Unlock()
	for i, b := range chunks {
		g.broadcast(g.cfg.Node, uint32(i), b)
	}
	if announce {
		g.announce()
	}
}

// announce tells memberlist that meta has changed.
func (g *Gossip) announce() {
	if err := g.list.UpdateNode(time.Second); err != nil {
		g.cfg.Logger.Debug("an announcement takes long", "error", err)
	}
}

// Close stops at once. The others find out by their probes.
func (g *Gossip) Close() {
	g.once.Do(func() {
		close(g.quit)
		g.bridge.closed.Store(true)
		if err := g.list.Shutdown(); err != nil {
			g.cfg.Logger.Warn("gossip did not close cleanly", "error", err)
		}
		<-g.done
	})
}
