package links

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"eggsfs/internal/progress"
)

// ALPN is the name of the protocol in the TLS handshake.
const ALPN = "eggs-link/1"

// The requests; see the package comment.
const (
	opEcho    = 'e'
	opSample  = 'c'
	opData    = 'd'
	opReverse = 'r'
)

const (
	chunkBytes    = 16 << 10             // one TLS record, and more than a jumbo frame
	maxBurstBytes = 64 << 20             // fastRate for longBurst
	maxBurstTime  = 3 * time.Second      // enough for slow start between continents
	stallTime     = 4 * time.Second      // without progress, after which a probe has failed
	pollEvery     = 2 * time.Millisecond // how often a sender asks the kernel whether bytes are in flight
)

// sample is the state of one end at one moment.
type sample struct {
	Clock time.Duration // since the connection began
	Moved uint64        // Config.Moved
	Counters
}

// limits end a burst, whichever is reached first.
type limits struct {
	Time  time.Duration
	Bytes int64
}

// burst is a transfer of padding, as its sender saw it.
type burst struct {
	Bytes    int64
	Took     time.Duration // until the receiving program had all
	InFlight time.Duration // the part of Took that was spent waiting for the network, and not for either program
}

// session is one end of a probe's connection. After an error its methods do nothing.
type session struct {
	cfg   *Config
	conn  net.Conn
	began time.Time
	close func()
	err   error
}

// newSession takes over a connection, and closes it when it stalls or ctx ends.
func newSession(ctx context.Context, cfg *Config, conn net.Conn) *session {
	ctx, cancel := progress.WithTimeout(ctx, stallTime)
	stop := progress.Watch(conn, stallTime/8, func() { progress.Mark(ctx) })
	context.AfterFunc(ctx, func() {
		stop()
		conn.Close()
	})
	return &session{cfg: cfg, conn: conn, began: time.Now(), close: cancel}
}

func (s *session) write(v any) {
	if s.err == nil {
		s.err = binary.Write(s.conn, binary.LittleEndian, v)
	}
}

func (s *session) read(v any) {
	if s.err == nil {
		s.err = binary.Read(s.conn, binary.LittleEndian, v)
	}
}

// answer serves one request, and returns which it was.
func (s *session) answer() (op byte) {
	s.read(&op)
	if s.err != nil {
		return 0
	}
	switch op {
	case opEcho:
		s.write(op)
	case opSample:
		s.write(s.ownSample())
	case opData:
		_, s.err = io.CopyN(io.Discard, s.conn, chunkBytes-1)
	case opReverse:
		var l limits
		s.read(&l)
		s.write(s.send(l))
	default:
		s.err = fmt.Errorf("unknown request %#x", op)
	}
	return op
}

func (s *session) echo() {
	s.write(byte(opEcho))
	s.read(new(byte))
}

func (s *session) ownSample() (own sample) {
	own.Moved = s.cfg.Moved()
	if s.err == nil {
		own.Counters, s.err = s.cfg.Counters(s.conn)
	}
	own.Clock = time.Since(s.began)
	return own
}

func (s *session) peerSample() (peer sample) {
	s.write(byte(opSample))
	s.read(&peer)
	return peer
}

// send sends a burst.
func (s *session) send(l limits) (b burst) {
	chunk := make([]byte, chunkBytes)
	chunk[0] = opData
	began := time.Now()
	stop := timeInFlight(s.conn)
	for s.err == nil && b.Bytes < min(l.Bytes, maxBurstBytes) {
		_, s.err = s.conn.Write(chunk)
		b.Bytes += chunkBytes
		if time.Since(began) >= min(l.Time, maxBurstTime) {
			break
		}
	}
	s.echo()
	b.InFlight = stop()
	b.Took = time.Since(began)
	return b
}

// receive has the peer send a burst.
func (s *session) receive(l limits) (b burst) {
	s.write(byte(opReverse))
	s.write(l)
	for op := byte(opData); op == opData; {
		op = s.answer()
	}
	s.read(&b)
	return b
}

// timeInFlight measures for how long a connection has unacknowledged bytes. The peer's kernel acknowledges them even if
// its program gets no processor. Polling works on kernels that do not have tcpi_busy_time.
func timeInFlight(conn net.Conn) (stop func() time.Duration) {
	const maxGap = 10 * pollEvery // of a longer one nothing is known: this process was not running
	result := make(chan time.Duration)
	go func() {
		tick := time.NewTicker(pollEvery)
		defer tick.Stop()
		var sum time.Duration
		for last := time.Now(); ; last = time.Now() {
			select {
			case result <- sum:
				return
			case <-tick.C:
			}
			if s, _ := progress.StatsOf(conn); s.InFlight {
				sum += min(time.Since(last), maxGap)
			}
		}
	}()
	return func() time.Duration { return <-result }
}
