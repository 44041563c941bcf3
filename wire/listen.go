package wire

import (
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bulk"
	"eggsfs/internal/progress"
)

// Limits of a listener. An unidentified connection costs a goroutine, a socket and a few KiB.
const (
	greetTime = 5 * time.Second // without progress, until the TLS handshake has ended; see also maxHandshake
	// maxUnidentified is how many connections may be unidentified. Further ones wait in the kernel's backlog, as when
	// thousands of clients connect at once. But the oldest is closed once it has had minGreetTime and its grace, so
	// that silent ones can't keep out others.
	maxUnidentified = 512
	minGreetTime    = 500 * time.Millisecond
	// maxWaiting is how many identified connections may wait to be accepted. Further ones stay unidentified.
	maxWaiting = 128
	// maxAcceptPause bounds the wait after an accept failed, as when descriptors run out.
	maxAcceptPause = time.Second

	tlsHandshakeByte = 0x16 // the first byte of every TLS connection
	wrongPort        = "eggsfs: this port speaks TLS with the cluster's key, for nodes and mounts; " +
		"the status page is on the --http address\n"
)

// Listener is a node's one TCP port.
type Listener struct {
	tcp    net.Listener
	tls    *tls.Config
	plain  bool
	log    *rejectLog
	closed chan struct{}
	once   sync.Once

	mu           sync.Mutex
	protocols    map[string]*protocol
	unidentified *list.List    // of newcomer, oldest first
	identified   chan struct{} // 1 deep: unidentified has shrunk

	maxUnidentified int
	greetTime       time.Duration
}

// newcomer is an unidentified connection.
type newcomer struct {
	conn  net.Conn
	since time.Time
}

// Listen opens the port. With plainBlocks, block connections may come without TLS. It fails with Kind InUse,
// Permission or Invalid.
func Listen(
	network Network, addr string, cfg *tls.Config, plainBlocks bool, logger *slog.Logger,
) (*Listener, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	tcp, err := network.Listen(addr)
	if err != nil {
		return nil, &eggs.Error{Op: "wire.Listen", Name: addr, Kind: listenKind(err), Err: err}
	}
	l := &Listener{
		tcp: tcp, tls: cfg, plain: plainBlocks, log: newRejectLog(logger),
		closed: make(chan struct{}), protocols: map[string]*protocol{}, unidentified: list.New(),
		identified: make(chan struct{}, 1), maxUnidentified: maxUnidentified, greetTime: greetTime,
	}
	go l.acceptLoop()
	return l, nil
}

// Addr returns the address of the port.
func (l *Listener) Addr() net.Addr { return l.tcp.Addr() }

// Close closes the port and every connection that was not accepted yet.
func (l *Listener) Close() error {
	var err error
	l.once.Do(func() {
		close(l.closed)
		err = l.tcp.Close()
		l.mu.Lock()
		defer l.mu.Unlock()
		for e := l.unidentified.Front(); e != nil; e = e.Next() {
			e.Value.(newcomer).conn.Close()
		}
		for _, p := range l.protocols {
			p.drain()
		}
	})
	return err
}

// ALPN returns the listener of one protocol. Its connections are *tls.Conn after the handshake, or *net.TCPConn after
// the magic of plain blocks. Closing it does not close the port.
func (l *Listener) ALPN(name string) net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.protocols[name]
	if p == nil {
		p = &protocol{l: l, queue: make(chan net.Conn, maxWaiting), closed: make(chan struct{})}
		l.protocols[name] = p
	}
	return p
}

// protocol is the listener of one ALPN name.
type protocol struct {
	l      *Listener
	queue  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Accept waits for the next connection.
func (p *protocol) Accept() (net.Conn, error) {
	select {
	case c := <-p.queue:
		return c, nil
	case <-p.closed:
	case <-p.l.closed:
	}
	return nil, &eggs.Error{Op: "wire.Accept", Kind: eggs.Unavailable, Err: net.ErrClosed}
}

// Close refuses connections of this protocol from now on.
func (p *protocol) Close() error {
	p.once.Do(func() { close(p.closed); p.drain() })
	return nil
}

// Addr returns the address of the port.
func (p *protocol) Addr() net.Addr { return p.l.Addr() }

func (p *protocol) drain() {
	for {
		select {
		case c := <-p.queue:
			c.Close()
		default:
			return
		}
	}
}

// give passes a connection to Accept, or closes it when too many wait for too long.
func (p *protocol) give(conn net.Conn) error {
	late := time.NewTimer(minGreetTime)
	defer late.Stop()
	select {
	case <-p.closed:
		conn.Close()
		return eggs.E("wire.Accept", eggs.Unavailable, "this protocol is not served any more")
	case <-p.l.closed:
		conn.Close()
		return nil
	case p.queue <- conn:
	case <-late.C:
		conn.Close()
		return eggs.E("wire.Accept", eggs.Busy, "too many connections wait to be accepted")
	}
	select { // the protocol may have been closed meanwhile; then nothing accepts the connection
	case <-p.closed:
		p.drain()
	case <-p.l.closed:
		p.drain()
	default:
	}
	return nil
}

// acceptLoop accepts connections and identifies each in a goroutine.
func (l *Listener) acceptLoop() {
	pause := time.Duration(0)
	for {
		conn, err := l.tcp.Accept()
		if err == nil {
			pause = 0
			e := l.enter(conn)
			conn.SetDeadline(time.Now().Add(l.greetTimeout()))
			go l.greet(conn, e)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		pause = min(2*pause+5*time.Millisecond, maxAcceptPause)
		l.log.record("accept", err)
		select {
		case <-time.After(pause):
		case <-l.closed:
			return
		}
	}
}

func (l *Listener) greetTimeout() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.greetTime
}

// enter adds an unidentified connection. When there are too many, it waits for a place, or closes the oldest one.
func (l *Listener) enter(conn net.Conn) *list.Element {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.unidentified.Len() >= l.maxUnidentified {
		e := l.unidentified.Front()
		oldest := e.Value.(newcomer)
		stats, _ := progress.StatsOf(oldest.conn)
		left := minGreetTime + grace(stats) - time.Since(oldest.since)
		if left <= 0 {
			oldest.conn.Close()
			l.unidentified.Remove(e)
			continue
		}
		l.mu.Unlock()
		select {
		case <-l.identified:
		case <-time.After(left):
		}
		l.mu.Lock()
	}
	return l.unidentified.PushBack(newcomer{conn, time.Now()})
}

// leave removes a connection from the unidentified ones. Removing one twice does nothing.
func (l *Listener) leave(e *list.Element) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unidentified.Remove(e)
	select {
	case l.identified <- struct{}{}:
	default:
	}
}

// greet identifies a connection and passes it to its protocol's listener.
func (l *Listener) greet(raw net.Conn, e *list.Element) {
	defer l.leave(e)
	conn, name, err := l.identify(raw)
	if err == nil {
		l.mu.Lock()
		p := l.protocols[name]
		l.mu.Unlock()
		if p == nil {
			err = eggs.E("wire.Accept", eggs.Unsupported, "nobody serves protocol "+name)
		} else {
			raw.SetDeadline(time.Time{})
			err = p.give(conn)
		}
	}
	if err != nil {
		raw.Close()
		select {
		case <-l.closed:
		default:
			l.log.record(hostOf(raw.RemoteAddr()), err)
		}
	}
}

// identify reads the first bytes of a connection and makes the TLS handshake.
func (l *Listener) identify(raw net.Conn) (net.Conn, string, error) {
	first := make([]byte, len(PlainBlockMagic))
	n, err := raw.Read(first)
	if n == 0 {
		if isTimeout(err) {
			err = eggs.E("wire.Accept", eggs.Timeout, "said nothing for "+l.greetTimeout().String())
		}
		return nil, "", err
	}
	if first[0] == tlsHandshakeByte {
		defer limitHandshake(raw, l.greetTimeout())()
		conn := tls.Server(&counted{Conn: &bulk.Conn{Conn: &replayed{Conn: raw, head: first[:n]}}}, l.tls)
		if err := conn.Handshake(); err != nil {
			return nil, "", explainTLS(err)
		}
		name := conn.ConnectionState().NegotiatedProtocol
		if name == "" {
			conn.Close()
			err = eggs.E("wire.Accept", eggs.Version, "the peer names no protocol (ALPN)")
		}
		return conn, name, err
	}
	if string(first[:n]) == PlainBlockMagic[:n] {
		if _, err := io.ReadFull(raw, first[n:]); err != nil {
			return nil, "", err
		}
		if string(first) == PlainBlockMagic && l.plain {
			return raw, ALPNBlock, nil
		}
		if string(first) == PlainBlockMagic {
			return nil, "", l.turnAway(raw, "block connections without TLS are not allowed here")
		}
	}
	return nil, "", l.turnAway(raw, "neither TLS nor a block connection")
}

// turnAway sends a line of text that says what this port is.
func (l *Listener) turnAway(raw net.Conn, why string) error {
	raw.SetDeadline(time.Now().Add(lingerTime))
	io.WriteString(raw, wrongPort)
	if t, ok := raw.(*net.TCPConn); ok {
		t.CloseWrite()
	}
	io.CopyN(io.Discard, raw, MaxHello) // so that the line is not lost in a reset
	return eggs.E("wire.Accept", eggs.Invalid, why)
}

// replayed is a connection whose first bytes were read, and which returns them again.
type replayed struct {
	net.Conn
	head []byte
}

// NetConn returns the wrapped connection, for progress.StatsOf.
func (r *replayed) NetConn() net.Conn { return r.Conn }

func (r *replayed) Read(p []byte) (int, error) {
	if len(r.head) > 0 {
		n := copy(p, r.head)
		r.head = r.head[n:]
		return n, nil
	}
	return r.Conn.Read(p)
}

func hostOf(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}
