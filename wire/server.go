package wire

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
)

// Handler answers one request. body is valid during the call. ctx ends with the caller's deadline, when the caller
// cancels, or with the connection.
type Handler func(ctx context.Context, body []byte, from *Hello) (Message, error)

// StreamHandler answers with any number of messages. send waits while the caller is slow.
type StreamHandler func(ctx context.Context, body []byte, from *Hello,
	send func(Message) error) error

// DefaultMaxConns bounds the memory of connections: an idle one takes about 100 KB.
const DefaultMaxConns = 32768

// ServerConfig configures a Server. Zero values stand for the defaults.
type ServerConfig struct {
	Hello  func() *Hello // who this side is, asked for each connection
	Logger *slog.Logger  // default: discard

	// Admit may refuse a peer after the hellos, for instance because its certificate does not match its hello. The
	// peer gets the error.
	Admit func(conn net.Conn, peer *Hello) error

	// Guard returns who decides about the requests of a peer that was admitted. nil: it may ask everything.
	Guard func(conn net.Conn) Guard

	Ping        time.Duration // silence before a peer is pinged; default twice DefaultPing, as clients ping earlier
	MaxCalls    int           // handlers a connection; Busy beyond; default 4096
	MaxInFlight int           // bytes of requests in a connection's handlers; default 64 MiB
	CloseWait   time.Duration // how long Close waits for handlers; default 2 s

	// MaxConns limits the connections; default DefaultMaxConns. Beyond it, a client takes the place of an idle one, or
	// is refused with Busy.
	MaxConns int

	// MaxClientCalls and MaxClientBytes limit the requests of all clients in handlers; default 16384 and 512 MiB.
	// Beyond them each connection may have one small request, and further ones are refused with Busy.
	MaxClientCalls, MaxClientBytes int

	// Background lists the methods that keep leases and subscriptions alive. They do not count against MaxClientCalls
	// and MaxClientBytes, since other requests may wait for them. A connection with only such streams is idle.
	Background []Method
}

func (c *ServerConfig) setDefaults() {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	or := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	or(&c.MaxCalls, 4096)
	or(&c.MaxInFlight, 64<<20)
	or(&c.MaxConns, DefaultMaxConns)
	or(&c.MaxClientCalls, 16384)
	or(&c.MaxClientBytes, 512<<20)
	if c.Ping <= 0 {
		c.Ping = 2 * DefaultPing
	}
	if c.CloseWait <= 0 {
		c.CloseWait = 2 * time.Second
	}
}

// Server answers calls. Handlers are set before the first connection is served.
type Server struct {
	cfg     ServerConfig
	unary   map[Method]Handler
	streams map[Method]StreamHandler

	closing atomic.Bool
	running atomic.Int64 // handlers
	workers workers
	mu      sync.Mutex
	conns   map[*serverConn]struct{}

	evicting                 sync.Mutex // held by makeRoom
	clientCalls, clientBytes atomic.Int64
}

// NewServer returns a server without handlers.
func NewServer(cfg ServerConfig) *Server {
	cfg.setDefaults()
	return &Server{
		cfg: cfg, unary: map[Method]Handler{}, streams: map[Method]StreamHandler{},
		conns: map[*serverConn]struct{}{},
	}
}

// Handle sets the handler of a method.
func (s *Server) Handle(m Method, h Handler) { s.unary[m] = h }

// HandleStream sets the handler of a method that answers with a stream.
func (s *Server) HandleStream(m Method, h StreamHandler) { s.streams[m] = h }

// serverConn is the answering side of a connection.
type serverConn struct {
	*link
	s      *Server
	peer   *Hello
	guard  Guard
	since  time.Time
	ctx    context.Context
	calls  map[uint64]*serverCall // link.mu
	latest map[Method]time.Time   // when the last request came; link.mu
	held   int                    // bytes of requests in handlers; link.mu
	unary  int                    // calls that are not streams; link.mu
	lastID uint64                 // the reader's

	requests uint64 // without background ones; link.mu

	// For eviction; link.mu.
	active  time.Time // of the last request, or the hello
	owed    int       // calls whose last frame is not added yet, without background streams
	evicted bool
}

// serverCall is one request in a handler.
type serverCall struct {
	cancel context.CancelFunc
	window *window // of a stream
	owed   bool    // it counts in serverConn.owed
	moved  progress.Meter
}

// Serve accepts connections until the listener is closed.
func (s *Server) Serve(l net.Listener) error {
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go s.ServeConn(conn)
	}
}

// ServeConn answers one connection and returns when it is over.
func (s *Server) ServeConn(conn net.Conn) {
	sc := &serverConn{
		link: newLink(conn, s.cfg.Ping), s: s, since: time.Now(),
		calls: map[uint64]*serverCall{}, latest: map[Method]time.Time{},
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	sc.ctx, sc.onDead = ctx, func() { cancel(causeOfEnd(sc.err)) }
	defer sc.onDead() // with the same cause, since closing the connection may end readLoop first
	sc.onTick = sc.reportHandlers
	r := newFrameReader(sc.link)
	if err := sc.hello(r); err != nil {
		s.cfg.Logger.Info("refused an rpc connection", "peer", conn.RemoteAddr(), "error", err)
		return
	}
	if !s.register(sc) {
		return
	}
	defer s.unregister(sc)
	sc.start()
	err := sc.readLoop(r)
	if broken(err) {
		s.cfg.Logger.Warn("closed an rpc connection", "peer", conn.RemoteAddr(), "error", err)
		sc.refuse(err)
	}
	sc.fail(err)
}

// hello exchanges the hellos. After an error the connection is closed, and the peer has got the reason unless it is
// gone.
func (sc *serverConn) hello(r *frameReader) error {
	mine := sc.s.cfg.Hello()
	stop := limitHandshake(sc.conn, helloTime)
	peer, err := readHello(r)
	stop()
	if err == nil {
		err = checkHello(mine, peer)
	}
	if err == nil && sc.s.cfg.Admit != nil {
		err = sc.s.cfg.Admit(sc.conn, peer)
	}
	if err == nil && sc.s.closing.Load() {
		err = eggs.E("wire.Hello", eggs.Unavailable, "this node is stopping")
	}
	if err == nil && peer.Node == 0 && !sc.s.makeRoom() {
		err = eggs.E("wire.Hello", eggs.Busy, fmt.Sprintf(
			"this node serves %d connections already, and none is idle", sc.s.cfg.MaxConns))
	}
	if isTimeout(err) {
		err = eggs.E("wire.Hello", eggs.Timeout, "no hello within "+helloTime.String())
	}
	if err != nil {
		if broken(err) {
			refusal := &Hello{
				MinVersion: mine.MinVersion, MaxVersion: mine.MaxVersion, Software: mine.Software,
				Error: ErrorOf(err),
			}
			if writeHello(sc.conn, refusal) == nil {
				sc.refuse(err)
			}
		}
		sc.fail(err)
		return err
	}
	sc.peer, sc.active = peer, time.Now()
	sc.ctx = WithOrigin(sc.ctx, &Origin{Hello: peer, Addr: sc.conn.RemoteAddr()})
	if sc.s.cfg.Guard != nil {
		sc.guard = sc.s.cfg.Guard(sc.conn)
		sc.ctx = WithGuard(sc.ctx, sc.guard)
	}
	if err := writeHello(sc.conn, mine); err != nil {
		sc.fail(err)
		return err
	}
	return sc.conn.SetReadDeadline(time.Time{})
}

func (s *Server) register(sc *serverConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Load() {
		sc.conn.Close()
		return false
	}
	s.conns[sc] = struct{}{}
	return true
}

func (s *Server) unregister(sc *serverConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, sc)
}

// begin counts a handler, unless the server is closing.
func (s *Server) begin() bool {
	s.running.Add(1)
	if s.closing.Load() { // otherwise Close sees this one
		s.running.Add(-1)
		return false
	}
	return true
}

// readLoop reads requests until the connection ends or the peer breaks a rule.
func (sc *serverConn) readLoop(r *frameReader) error {
	for {
		h, err := r.next(MaxBody)
		if err != nil {
			return err
		}
		if h.kind == frameRequest {
			if err := sc.request(r, h); err != nil {
				return err
			}
			continue
		}
		if h.size > MaxHello {
			return eggs.E("wire.Read", eggs.TooLarge, fmt.Sprintf(
				"a frame of type %d with %d bytes", h.kind, h.size))
		}
		body, _, err := r.view(h.size)
		if err != nil {
			return err
		}
		switch h.kind {
		case frameVoid, framePong:
		case framePing:
			sc.signal(header{kind: framePong})
		case frameCancel:
			sc.cancelCall(h.id)
		case frameCredit:
			if err := sc.takeCredit(h.id, body); err != nil {
				return err
			}
		case frameGoodbye:
			sc.s.cfg.Logger.Warn("an rpc peer closed", "peer", sc.conn.RemoteAddr(),
				"error", goodbyeError(body))
			return net.ErrClosed
		default:
			return eggs.E("wire.Read", eggs.Invalid, fmt.Sprintf(
				"a frame of type %d came to the answering side", h.kind))
		}
	}
}

// request starts the handler of one request, or refuses it.
func (sc *serverConn) request(r *frameReader, h header) error {
	if h.id <= sc.lastID {
		return eggs.E("wire.Read", eggs.Invalid, "a call id was used twice")
	}
	sc.lastID = h.id
	unary, stream := sc.s.unary[h.method], sc.s.streams[h.method]
	counted, refusal := sc.admit(h, unary != nil || stream != nil, stream != nil)
	if refusal != nil {
		if err := r.skip(h.size); err != nil {
			return err
		}
		// If there is no buffer space for the answer, the peer does not read. Then no more of its requests are read
		// either.
		return sc.answer(sc.ctx, header{kind: frameFailure, method: h.method, id: h.id},
			ErrorOf(refusal))
	}
	started := false
	defer func() {
		if counted && !started {
			sc.s.discharge(h)
		}
	}()
	b, err := r.take(h.size)
	if err != nil {
		return err
	}
	body := *b
	var limit time.Duration
	if h.flags&flagDeadline != 0 {
		if len(body) < 4 {
			return eggs.E("wire.Read", eggs.Invalid, "a request without the deadline it announces")
		}
		limit = time.Duration(binary.LittleEndian.Uint32(body)) * time.Millisecond
		body = body[4:]
	}
	if err := sc.guarded(h.method, body); err != nil {
		release(b)
		return sc.answer(sc.ctx, header{kind: frameFailure, method: h.method, id: h.id}, ErrorOf(err))
	}
	if !sc.s.begin() {
		release(b)
		return sc.answer(sc.ctx, header{kind: frameFailure, method: h.method, id: h.id},
			ErrorOf(stopping(h.method)))
	}
	ctx, k := sc.enter(h, limit, stream != nil)
	if k == nil { // the goodbye answers it
		sc.s.running.Add(-1)
		release(b)
		return nil
	}
	started = true
	sc.s.workers.run(func() {
		defer sc.s.running.Add(-1)
		if stream != nil {
			err := stream(ctx, body, sc.peer, sc.sender(ctx, h, k.window))
			sc.leave(h, k, nil, err, frameEnd)
		} else {
			m, err := unary(ctx, body, sc.peer)
			if counted { // before the answer waits for a client that may not read
				sc.s.discharge(h)
			}
			sc.leave(h, k, m, err, frameReply)
		}
		release(b)
	})
	return nil
}

func stopping(m Method) error {
	return &eggs.Error{
		Op: "wire.Serve", Name: m.String(), Kind: eggs.Unavailable,
		Err: fmt.Errorf("this node is stopping"),
	}
}

// enter adds a call and makes its context. It returns nil if the connection is evicted.
func (sc *serverConn) enter(
	h header, limit time.Duration, stream bool,
) (context.Context, *serverCall) {
	var ctx context.Context
	background := sc.s.background(h.method)
	k := &serverCall{owed: !stream || !background}
	if limit > 0 {
		ctx, k.cancel = context.WithTimeout(sc.ctx, limit)
	} else {
		ctx, k.cancel = context.WithCancel(sc.ctx)
	}
	if stream {
		k.window = &window{opens: make(chan struct{}, 1)}
	}
	now := time.Now()
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.evicted {
		k.cancel()
		return nil, nil
	}
	sc.calls[h.id] = k
	sc.latest[h.method], sc.active = now, now
	sc.held += h.size
	if !background {
		sc.requests++
	}
	if !stream {
		sc.unary++
	}
	if k.owed {
		sc.owed++
	}
	return k.moved.Observe(ctx), k
}

// leave removes a call and sends its answer. If no other answer could share the write, it writes the answer itself.
func (sc *serverConn) leave(h header, k *serverCall, m Message, err error, good frameType) {
	k.cancel()
	a := header{kind: good, method: h.method, id: h.id}
	if err != nil {
		a.kind, m = frameFailure, ErrorOf(err)
	}
	sc.mu.Lock()
	defer sc.mu.Unlock()
	delete(sc.calls, h.id)
	sc.held -= h.size
	if k.window == nil {
		sc.unary--
	}
	if k.window == nil && sc.unary == 0 && !sc.busy && len(sc.out) == 0 {
		sc.busy = true
		defer sc.write()
	}
	sc.addAnswer(sc.ctx, a, m) // it may release mu
	if k.owed {
		sc.owed--
	}
}

// answer adds the last frame of a call. A message that can't be encoded becomes a failure.
func (sc *serverConn) answer(ctx context.Context, h header, m Message) error {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	return sc.addAnswer(ctx, h, m)
}

// addAnswer is answer for a caller that holds link.mu.
func (sc *serverConn) addAnswer(ctx context.Context, h header, m Message) error {
	if err := sc.await(ctx); err != nil {
		return err
	}
	if _, err := sc.add(h, nil, m); err != nil {
		h.kind = frameFailure
		_, err = sc.add(h, nil, ErrorOf(err))
		return err
	}
	return nil
}

func (sc *serverConn) cancelCall(id uint64) {
	sc.mu.Lock()
	k := sc.calls[id]
	sc.mu.Unlock()
	if k != nil {
		k.cancel()
	}
}

// Close refuses new requests as not done, waits up to CloseWait for the handlers, sends goodbyes and ends all
// connections.
func (s *Server) Close() {
	s.mu.Lock()
	s.closing.Store(true)
	var conns []*serverConn
	for sc := range s.conns {
		conns = append(conns, sc)
	}
	s.mu.Unlock()
	for _, sc := range conns { // streams do not end by themselves
		sc.mu.Lock()
		for _, k := range sc.calls {
			if k.window != nil {
				k.cancel()
			}
		}
		sc.mu.Unlock()
	}
	for end := time.Now().Add(s.cfg.CloseWait); s.running.Load() > 0 && time.Now().Before(end); {
		time.Sleep(2 * time.Millisecond)
	}
	s.workers.close()
	bye := eggs.E("wire.Serve", eggs.Unavailable, "this node is stopping")
	for _, sc := range conns {
		sc.finish(bye)
	}
	late, cancel := context.WithTimeout(context.Background(), lingerTime)
	defer cancel()
	for _, sc := range conns {
		select {
		case <-sc.dead:
		case <-late.Done():
			sc.fail(bye)
		}
	}
}
