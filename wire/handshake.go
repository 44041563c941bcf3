package wire

import (
	"context"
	"net"
	"sync"
	"time"

	"eggsfs/internal/progress"
)

const (
	// handshakePoll is how often a handshake is checked for progress. On a good link it has ended before.
	handshakePoll = 100 * time.Millisecond
	// maxHandshake is for how long the bytes of a handshake count as progress. They are a few KiB, and the peer is not
	// identified yet.
	maxHandshake = 30 * time.Second

	// A peer may be silent for graceTrips round trips in addition to any limit: TCP needs up to three to notice a lost
	// packet, and one to repeat it. maxGrace bounds that, since the peer influences the measurement.
	graceTrips = 4
	maxGrace   = 6 * time.Second
)

// grace returns how much of a connection's silence its network explains. In a local network it is next to nothing.
func grace(s progress.Stats) time.Duration { return min(graceTrips*s.RTT, maxGrace) }

// watchHandshake calls alive while bytes arrive on conn, and during the grace after the last one. Acknowledgements
// don't count, since the kernel of a hung process sends them too. No call follows the return of stop.
func watchHandshake(conn net.Conn, alive func()) (stop func()) {
	var (
		mu    sync.Mutex
		timer *time.Timer // nil after stop
	)
	before, _ := progress.StatsOf(conn)
	begin := time.Now()
	heard := begin
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(handshakePoll, func() {
		mu.Lock()
		defer mu.Unlock()
		s, ok := progress.StatsOf(conn)
		now := time.Now()
		if timer == nil || !ok || now.Sub(begin) > maxHandshake {
			return
		}
		if s.Received != before.Received {
			before, heard = s, now
		}
		if now.Sub(heard) <= grace(s) {
			alive()
		}
		timer.Reset(handshakePoll)
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		timer.Stop()
		timer = nil
	}
}

// markHandshake reports the progress of a dialer's handshake to ctx. The step before it has just succeeded.
func markHandshake(ctx context.Context, conn net.Conn) (stop func()) {
	progress.Mark(ctx)
	return watchHandshake(conn, func() { progress.Mark(ctx) })
}

// limitHandshake makes conn time out when a listener's handshake has made no progress for the limit.
func limitHandshake(conn net.Conn, limit time.Duration) (stop func()) {
	extend := func() { conn.SetDeadline(time.Now().Add(limit)) }
	extend()
	return watchHandshake(conn, extend)
}
