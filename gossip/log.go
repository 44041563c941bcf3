package gossip

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"eggsfs/eggs"
)

// How many lines of memberlist are passed on. A burst tells what happened; lines that unknown peers or a broken network
// cause must not fill a disk.
const (
	logEvery = 2 * time.Second
	logBurst = 20
)

// bridge passes memberlist's log lines on, one level lower: what memberlist calls an
// error is mostly a peer that does not answer, which is normal here.
type bridge struct {
	to      *slog.Logger
	limit   *rate.Limiter
	dropped int         // log.Logger calls Write one at a time
	closed  atomic.Bool // after Close memberlist complains about closed sockets
	tcp     tcpOnly
	late    func(eggs.NodeID) // gets the target of each probe that is not answered in time
}

func newBridge(to *slog.Logger) *bridge {
	return &bridge{to: to, limit: rate.NewLimiter(rate.Every(logEvery), logBurst)}
}

func (b *bridge) logger() *log.Logger { return log.New(b, "", 0) }

var levels = []struct {
	mark  []byte
	level slog.Level
}{
	{[]byte("[DEBUG] memberlist: "), slog.LevelDebug - 4},
	{[]byte("[INFO] memberlist: "), slog.LevelDebug},
	// Members keep probing a node that had this address. Package raftgroup reports that once.
	{[]byte("[WARN] memberlist: Got ping for unexpected node"), slog.LevelDebug},
	{[]byte("[WARN] memberlist: "), slog.LevelInfo},
	{[]byte("[ERR] memberlist: "), slog.LevelInfo},
}

// Write takes one line.
func (b *bridge) Write(p []byte) (int, error) {
	if id, ok := tcpAnswered(p); ok {
		if b.tcp.missed(id) {
			b.to.Warn("UDP between this node and another one is blocked, and TCP is not", "peer", id)
		}
		return len(p), nil // it comes with every probe
	}
	if id, ok := lateProbe(p); ok {
		b.late(id)
	}
	level, text := slog.LevelInfo, p
	for _, l := range levels {
		if bytes.HasPrefix(p, l.mark) {
			level = l.level
			_, text, _ = bytes.Cut(p, []byte("memberlist: "))
			break
		}
	}
	ctx := context.Background()
	if !b.to.Enabled(ctx, level) || b.closed.Load() {
		return len(p), nil
	}
	if !b.limit.Allow() {
		b.dropped++
		return len(p), nil
	}
	text, _, _ = bytes.Cut(text, []byte(" meta:(")) // binary
	line := string(bytes.TrimSpace(text))
	if b.dropped > 0 {
		b.to.Log(ctx, level, line, "left_out", b.dropped)
		b.dropped = 0
	} else {
		b.to.Log(ctx, level, line)
	}
	return len(p), nil
}
