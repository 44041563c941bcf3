package wire

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"eggsfs/internal/progress"
)

// The progress of calls is found at the ticks of their link, so that a short call pays nothing for it.
const (
	// minReplyBytes is how much must arrive between two ticks for replies to be queued: about one packet. Pongs and
	// failures are less.
	minReplyBytes = 1 << 10
	// overtakenAfter: once a call that began so much later has its answer, an earlier one waits for its handler and not
	// for the network.
	overtakenAfter = 10 * time.Second
)

// counted counts the bytes that TLS writes, which are more than those of the frames.
type counted struct {
	net.Conn
	written atomic.Uint64
}

// NetConn returns the wrapped connection, for progress.StatsOf.
func (c *counted) NetConn() net.Conn { return c.Conn }

func (c *counted) Write(p []byte) (int, error) {
	c.written.Add(uint64(len(p)))
	return c.Conn.Write(p)
}

// transit is what the network has done for a link, as of its last tick. link.mu guards it.
type transit struct {
	ticks     uint64
	stats     progress.Stats
	received  uint64    // bytes that have arrived since the tick before
	sending   bool      // bytes were acknowledged since the tick before
	sentAt    time.Time // of the last tick with sending
	delivered uint64    // the stream offset before which the peer's machine has everything
}

// sample updates l.transit. l.mu is held.
func (l *link) sample() {
	t := &l.transit
	t.ticks++
	s, ok := progress.StatsOf(l.conn)
	if !ok {
		s = t.stats
	}
	t.received = s.Received - t.stats.Received
	t.sending = s.Acked != t.stats.Acked
	t.stats = s
	if t.sending {
		t.sentAt = time.Now()
	}
	onWire := l.written
	if secure, ok := l.conn.(*tls.Conn); ok {
		if c, ok := secure.NetConn().(*counted); ok {
			onWire = c.written.Load()
		}
	}
	unacked := onWire - min(onWire, s.Acked)
	t.delivered = max(t.delivered, l.written-min(l.written, unacked))
}

// carries reports whether the bytes before a stream offset are still on their way, and moving.
func (t *transit) carries(offset uint64) bool { return t.sending && offset > t.delivered }

// markCalls reports progress to the calls whose request or reply moves, or waits behind others that move. link.mu is
// held.
func (c *Conn) markCalls() {
	t := &c.transit
	prompt := c.answered+2 > t.ticks // a call has begun and ended since the last tick, so there is no queue
	queued := t.received >= minReplyBytes && !prompt
	overtaken := uint64(overtakenAfter / (c.ping / 2))
	for _, k := range c.calls {
		arriving := t.received > 0 && k.id == c.arriving.Load()
		behindReplies := queued && c.answered <= k.tick+overtaken
		leaving := t.ticks > k.tick+1 && t.carries(k.end) // a tick finds some short calls under way on any link
		if leaving || arriving || behindReplies {
			progress.Mark(k.ctx)
		}
	}
}

// markCall reports the progress of a handler to its caller.
func (c *Conn) markCall(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.calls[id]; k != nil {
		progress.Mark(k.ctx)
	}
}

// reportHandlers tells the peer which handlers have made progress since the last tick. link.mu is held.
func (sc *serverConn) reportHandlers() {
	for id, k := range sc.calls {
		if k.moved.Idle() <= sc.ping/2 {
			sc.addSignal(header{kind: frameVoid, id: id})
		}
	}
}
