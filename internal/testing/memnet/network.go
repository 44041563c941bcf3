// Package memnet is a network in memory, for tests that run in a bubble of testing/synctest: a goroutine that waits
// for a real socket keeps the bubble's clock from advancing.
package memnet

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/internal/backoff"
)

// Path is the condition of one direction between two hosts.
type Path struct {
	Cut   bool          // nothing arrives; streams continue when the path is healed, as TCP does
	Delay time.Duration // in addition to the usual delay
	Lossy bool          // every third packet is lost; a stream sends it again, and is late
}

// Delays of a good path. They are needed: fake time passes only while every goroutine waits.
const (
	leastDelay = 100 * time.Microsecond
	jitter     = 400 * time.Microsecond
	resend     = 200 * time.Millisecond // the delay of a stream that lost a packet
)

type hosts struct{ from, to string }

// Network connects hosts in memory, with streams and packets. Both take some time, and can be delayed, lost and
// broken.
type Network struct {
	seed  uint64
	paths atomic.Pointer[map[hosts]Path] // only those with a fault

	mu      sync.Mutex
	dials   map[hosts]int    // by host and address
	ports   map[string]*port // by address
	sockets map[string]*socket
	conns   map[*conn]string   // with a name that orders them
	traffic map[string]Traffic // by host
	links   map[string]*link   // by host; only those with a limited rate
	changed chan struct{}      // closed when paths change
	used    map[string]int     // by host: ports assigned to callers that asked for any
}

// New returns a network. Its random delays and losses come from a seed.
func New(seed uint64) *Network {
	n := &Network{
		seed: seed, dials: map[hosts]int{}, ports: map[string]*port{}, sockets: map[string]*socket{},
		conns: map[*conn]string{}, changed: make(chan struct{}), traffic: map[string]Traffic{},
		links: map[string]*link{}, used: map[string]int{},
	}
	n.paths.Store(&map[hosts]Path{})
	return n
}

// Set sets the condition of the direction from one host to another.
func (n *Network) Set(from, to string, p Path) {
	n.mu.Lock()
	next := maps.Clone(*n.paths.Load())
	if next[hosts{from, to}] = p; p == (Path{}) {
		delete(next, hosts{from, to})
	}
	n.paths.Store(&next)
	n.wakeAll()
	n.mu.Unlock()
}

// Heal removes the faults of all paths.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paths.Store(&map[hosts]Path{})
	clear(n.links)
	n.wakeAll()
}

// wakeAll wakes all waiters for a path. mu is held.
func (n *Network) wakeAll() {
	close(n.changed)
	n.changed = make(chan struct{})
	conns := n.orderedConns()
	go func() {
		for _, c := range conns {
			c.in.wake()
			c.out.wake()
		}
	}()
}

// orderedConns returns the connections in an order that repeats. mu is held.
func (n *Network) orderedConns() []*conn {
	return slices.SortedFunc(maps.Keys(n.conns), func(a, b *conn) int { return cmp.Compare(n.conns[a], n.conns[b]) })
}

func (n *Network) path(from, to string) Path { return (*n.paths.Load())[hosts{from, to}] }

func (n *Network) cut(from, to string) bool { return n.path(from, to).Cut }

// generator returns that of one sender. If senders shared one, each reordering would change all later delays.
func (n *Network) generator(sender string) *rand.Rand {
	return rand.New(rand.NewPCG(n.seed, uint64(crc32.ChecksumIEEE([]byte(sender)))))
}

// delay returns how long what is sent now takes.
func (n *Network) delay(rng *rand.Rand, from, to string) time.Duration {
	p := n.path(from, to)
	d := leastDelay + time.Duration(rng.Int64N(int64(jitter))) + p.Delay
	if p.Lossy && rng.IntN(3) == 0 {
		d += resend
	}
	return d
}

// Traffic is what a host has sent and been sent since the network was made.
type Traffic struct {
	Conns       int // open now
	Writes      int // to streams
	StreamBytes int
	Packets     int
	PacketBytes int
}

// Traffic returns the counts of a host.
func (n *Network) Traffic(host string) Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	t := n.traffic[host]
	for c := range n.conns {
		if c.out.from == host {
			t.Conns++
		}
	}
	return t
}

// count counts a packet, or a write to a stream, for both hosts.
func (n *Network) count(from, to string, packet bool, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, host := range []string{from, to} {
		t := n.traffic[host]
		if packet {
			t.Packets, t.PacketBytes = t.Packets+1, t.PacketBytes+bytes
		} else {
			t.Writes, t.StreamBytes = t.Writes+1, t.StreamBytes+bytes
		}
		n.traffic[host] = t
	}
}

// Down resets all connections of a host, as the end of a process does.
func (n *Network) Down(host string) {
	n.mu.Lock()
	some := slices.DeleteFunc(n.orderedConns(), func(c *conn) bool { return c.out.from != host })
	n.mu.Unlock()
	for _, c := range some {
		c.close(true)
	}
}

func (n *Network) forget(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// Host is the network as one host sees it. It is a wire.Network.
type Host struct {
	net *Network
	IP  string
}

// Host returns the host with an address of numbers.
func (n *Network) Host(ip string) *Host { return &Host{n, ip} }

// address is that of a stream's end; packets have the same in another type.
func address(s string) (*net.TCPAddr, error) {
	a, err := netip.ParseAddrPort(s)
	if err != nil {
		return nil, err
	}
	return net.TCPAddrFromAddrPort(a), nil
}

// assignPort assigns a port if the caller asked for port 0. mu is held.
func (n *Network) assignPort(a *net.TCPAddr) {
	if a.Port == 0 {
		n.used[a.IP.String()]++
		a.Port = 40000 + n.used[a.IP.String()]%20000
	}
}

// backlog is how many connections may wait to be accepted, as by default on Linux.
const backlog = 4096

// port is a listening port for streams.
type port struct {
	net     *Network
	addr    *net.TCPAddr
	waiting chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// Listen opens a port of this host for streams.
func (h *Host) Listen(addr string) (net.Listener, error) {
	a, err := address(addr)
	if err != nil {
		return nil, err
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.net.assignPort(a)
	if h.net.ports[a.String()] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: a, Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	p := &port{net: h.net, addr: a, waiting: make(chan net.Conn, backlog), closed: make(chan struct{})}
	h.net.ports[a.String()] = p
	return p, nil
}

func (p *port) Addr() net.Addr { return p.addr }

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.waiting:
		return c, nil
	case <-p.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: p.addr, Err: net.ErrClosed}
	}
}

func (p *port) Close() error {
	p.once.Do(func() {
		p.net.mu.Lock()
		delete(p.net.ports, p.addr.String())
		p.net.mu.Unlock()
		close(p.closed)
		for {
			select {
			case c := <-p.waiting:
				c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Dial connects. It is refused where nobody listens, and waits while the path is cut.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: fmt.Errorf("%s: %w", addr, err)}
	}
	a, err := address(addr)
	if err != nil {
		return fail(err)
	}
	to := a.IP.String()
	n := h.net
	for {
		n.mu.Lock()
		changed := n.changed
		n.mu.Unlock()
		if !n.cut(h.IP, to) && !n.cut(to, h.IP) {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fail(ctx.Err())
		}
	}
	n.mu.Lock()
	n.dials[hosts{h.IP, addr}]++
	name := fmt.Sprint(h.IP, " ", addr, " ", n.dials[hosts{h.IP, addr}])
	n.mu.Unlock()
	there, back := newStream(n, name, h.IP, to), newStream(n, name+" back", to, h.IP)
	if !backoff.Sleep(ctx, there.delay()+back.delay()) {
		return fail(ctx.Err())
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.ports[a.String()]
	if p == nil {
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	local := &net.TCPAddr{IP: net.ParseIP(h.IP)}
	n.assignPort(local)
	mine := &conn{in: back, out: there, local: local, remote: a}
	theirs := &conn{in: there, out: back, local: a, remote: local}
	mine.forget, theirs.forget = func() { n.forget(mine) }, func() { n.forget(theirs) }
	select {
	case p.waiting <- theirs:
	default:
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	n.conns[mine], n.conns[theirs] = name, name+" back"
	return mine, nil
}
