package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
)

// Limits of a connection.
const (
	// maxBuffered is how many bytes of frames may wait to be written. Callers that add more have to wait. It is the
	// size of two full socket buffers.
	maxBuffered = 1 << 20
	// keepBuffer is the largest write buffer kept, in bytes.
	keepBuffer = 256 << 10
	// idleBuffer is the same for a connection that has had no larger write for half a ping interval.
	idleBuffer = 4 << 10
	// DefaultPing is how long a connection may be silent before the peer is pinged.
	DefaultPing = 2 * time.Second
	// lingerTime and lingerBytes bound how long the bytes of a refused peer are still read. Without that a reset could
	// discard the goodbye that says why.
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 1 << 20
	// helloTime is how long the exchange of hellos may make no progress.
	helloTime = 5 * time.Second
)

// link is one side of an RPC connection. It collects frames and writes them together, and ends the connection when
// the peer is silent.
//
// Everything before the stream offset handed may have reached the peer. What is in out, which begins there, has not.
type link struct {
	conn   net.Conn
	ping   time.Duration
	idle   func() bool // under mu: nothing is expected from the peer, so its silence says nothing; nil: never
	onTick func()      // under mu, after transit was updated

	mu      sync.Mutex
	out     []byte
	spare   []byte // the buffer of the last write
	busy    bool   // a goroutine is about to call write, or in it
	large   bool   // a write since the last tick was longer than idleBuffer
	handed  uint64
	written uint64 // handed, without the write that is going on
	transit transit
	last    error         // set: nothing is added; close with it when out is written
	drained chan struct{} // closed when out was taken, or the bytes before it move; nil when nobody waits
	err     error         // why it is dead

	kick    chan struct{} // 1 deep: out is no longer empty
	dead    chan struct{}
	onDead  func()       // called once, when err is set, without mu
	writing atomic.Int64 // unix nanoseconds since a write is going on, or 0
	heard   atomic.Bool  // since the last tick
	silent  int          // ticks; the timer's
	asked   uint64       // stream offset of the first ping of this silence; the timer's
	timer   *time.Timer
}

func newLink(conn net.Conn, ping time.Duration) *link {
	if ping <= 0 {
		ping = DefaultPing
	}
	return &link{
		conn: conn, ping: ping,
		kick: make(chan struct{}, 1), dead: make(chan struct{}),
		onDead: func() {}, onTick: func() {},
	}
}

// start begins writing and watching. Reading is its caller's.
func (l *link) start() {
	go l.writeLoop()
	l.mu.Lock()
	l.transit.stats, _ = progress.StatsOf(l.conn)
	l.timer = time.AfterFunc(l.ping/2, l.tick)
	l.mu.Unlock()
}

// Read reads from the connection, and notes that the peer is alive.
func (l *link) Read(p []byte) (int, error) {
	n, err := l.conn.Read(p)
	if n > 0 && !l.heard.Load() {
		l.heard.Store(true)
	}
	return n, err
}

// Silence is counted in ticks of half a ping interval.
const (
	silentPing = 2 // ticks until the peer is pinged
	silentDead = 5 // ticks until the connection is closed, in addition to its grace
)

// tick pings a silent peer, and closes the connection to one that stays silent or reads nothing.
func (l *link) tick() {
	l.mu.Lock()
	idle := l.idle != nil && l.idle()
	l.shrink()
	l.sample()
	t := l.transit
	if t.sending {
		l.wakeWaiters()
	}
	if l.silent < silentPing {
		l.asked = l.handed + uint64(len(l.out))
	}
	l.onTick()
	l.mu.Unlock()
	heard := l.heard.Swap(false)
	switch {
	case heard || t.received > 0 || idle:
		l.silent = 0
	case l.silent >= silentPing && t.carries(l.asked): // the peer cannot answer a ping that has not arrived
		l.silent = silentPing
	default:
		l.silent++
	}
	limit := silentDead + int(grace(t.stats)/(l.ping/2))
	timeout := time.Duration(limit) * l.ping / 2
	since := l.writing.Load()
	stuck := since != 0 && time.Since(time.Unix(0, since)) > timeout && time.Since(t.sentAt) > timeout
	if l.silent >= limit || stuck {
		l.fail(eggs.E("wire.Ping", eggs.Unavailable, "no sign of life for "+timeout.String()))
		return
	}
	if l.silent >= silentPing {
		l.signal(header{kind: framePing})
	}
	l.mu.Lock()
	if l.err == nil {
		l.timer.Reset(l.ping / 2)
	}
	l.mu.Unlock()
}

// shrink frees the write buffers that the connection has not needed since the last call. l.mu is held.
func (l *link) shrink() {
	if !l.large && cap(l.spare) > idleBuffer {
		l.spare = nil
	}
	if !l.large && cap(l.out) > idleBuffer && len(l.out) == 0 {
		l.out = nil
	}
	l.large = false
}

// add appends a frame. l.mu is held. The frame begins at the offset returned.
func (l *link) add(h header, prefix []byte, m Message) (start uint64, err error) {
	at := len(l.out)
	out, err := appendFrame(l.out, h, prefix, m)
	l.out = out
	if err == nil && at == 0 && !l.busy {
		l.wakeWriter()
	}
	return l.handed + uint64(at), err
}

func (l *link) wakeWriter() {
	select {
	case l.kick <- struct{}{}:
	default:
	}
}

// await waits until the buffer has space for a frame. The caller holds l.mu before and after. It fails when the link is
// dead or closing, or ctx has ended.
func (l *link) await(ctx context.Context) error {
	for {
		if l.err != nil {
			return l.err
		}
		if l.last != nil {
			return l.last
		}
		if len(l.out) < maxBuffered {
			return nil
		}
		if l.drained == nil {
			l.drained = make(chan struct{})
		}
		drained := l.drained
		l.mu.Unlock()
		select {
		case <-drained:
			progress.Mark(ctx)
		case <-l.dead:
		case <-ctx.Done():
		}
		l.mu.Lock()
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// wakeWaiters wakes the goroutines in await. l.mu is held.
func (l *link) wakeWaiters() {
	if l.drained != nil {
		close(l.drained)
		l.drained = nil
	}
}

// signal adds a frame without a body, if the buffer has space. It is for frames that may be lost, as their sender
// repeats them or does not need them.
func (l *link) signal(h header) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addSignal(h)
}

// addSignal is signal for a caller that holds l.mu.
func (l *link) addSignal(h header) {
	if l.err == nil && l.last == nil && len(l.out) < maxBuffered {
		l.add(h, nil, nil)
	}
}

// writeLoop writes the collected frames, all at once, until the link is dead.
func (l *link) writeLoop() {
	for {
		select {
		case <-l.kick:
		case <-l.dead:
			return
		}
		runtime.Gosched() // goroutines that are ready to run can add their frames first
		l.mu.Lock()
		if !l.busy {
			l.busy = true
			l.write()
		}
		l.mu.Unlock()
	}
}

// write writes the collected frames, and wakes writeLoop if more came meanwhile. The caller has set l.busy, and holds
// l.mu before and after.
func (l *link) write() {
	if l.err != nil { // from here on nothing is handed over: failCalls relies on it
		return
	}
	buf, end := l.out, l.last
	l.out, l.spare = l.spare[:0], nil
	l.handed += uint64(len(buf))
	l.large = l.large || len(buf) > idleBuffer
	l.wakeWaiters()
	l.mu.Unlock()
	if len(buf) > 0 {
		l.writing.Store(time.Now().UnixNano())
		if _, err := l.conn.Write(buf); err != nil {
			end = err
		}
		l.writing.Store(0)
	}
	if end != nil {
		l.fail(end)
	}
	l.mu.Lock()
	l.written = l.handed
	if cap(buf) <= keepBuffer {
		l.spare = buf
	}
	if l.busy = false; len(l.out) > 0 || l.last != nil {
		l.wakeWriter()
	}
}

// fail ends the link at once.
func (l *link) fail(err error) {
	l.mu.Lock()
	if l.err != nil {
		l.mu.Unlock()
		return
	}
	l.err = err
	close(l.dead)
	if l.timer != nil {
		l.timer.Stop()
	}
	l.mu.Unlock()
	l.conn.Close()
	l.onDead()
}

// finish adds a goodbye that says why, writes what there is, and ends the link. The caller continues reading with
// linger, or calls fail after a while.
func (l *link) finish(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil || l.last != nil {
		return
	}
	l.add(header{kind: frameGoodbye}, nil, ErrorOf(err))
	l.last = err
	l.wakeWriter()
}

// refuse sends a goodbye and discards what still comes, for a bounded time, so that the goodbye is not lost in a
// reset. When it returns the link is dead.
func (l *link) refuse(err error) {
	l.conn.SetReadDeadline(time.Now().Add(lingerTime))
	l.mu.Lock()
	ended := l.err != nil || l.last != nil
	if !ended {
		l.add(header{kind: frameGoodbye}, nil, ErrorOf(err))
	}
	l.mu.Unlock()
	if !ended {
		io.CopyN(io.Discard, l.conn, lingerBytes)
	}
	l.fail(err)
}

// broken reports whether err means that the peer broke the protocol, which the goodbye tells it, and not that the
// connection is gone.
func broken(err error) bool {
	var e *eggs.Error
	return errors.As(err, &e)
}

// isTimeout reports whether err is a deadline of the connection.
func isTimeout(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}
