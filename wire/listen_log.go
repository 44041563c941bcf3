package wire

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"eggsfs/eggs"
)

// Limits of what unidentified connections can add to a node's log.
const (
	rejectLogPause = time.Minute // between two lines of one kind about one address
	maxRemembered  = 1024        // of those; beyond, all are forgotten at once
)

// rejectLog logs each address, and each kind of trouble with it, at most once in rejectLogPause.
type rejectLog struct {
	logger *slog.Logger
	mu     sync.Mutex
	last   map[string]*rejectLine
}

type rejectLine struct {
	at    time.Time
	since int // not written since
}

func newRejectLog(l *slog.Logger) *rejectLog {
	return &rejectLog{logger: l, last: map[string]*rejectLine{}}
}

// record logs why a connection from host was closed, unless there was such a line lately. It does not log peers that
// closed the connection themselves.
func (s *rejectLog) record(host string, err error) {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return
	}
	about := host + " " + eggs.KindOf(err).String()
	s.mu.Lock()
	defer s.mu.Unlock()
	line := s.last[about]
	if line != nil && time.Since(line.at) < rejectLogPause {
		line.since++
		return
	}
	more := 0
	if line != nil {
		more = line.since
	}
	if len(s.last) >= maxRemembered {
		clear(s.last)
	}
	s.last[about] = &rejectLine{at: time.Now()}
	s.logger.Warn("closed a connection", "peer", host, "error", err, "unreported", more)
}

// listenKind returns the Kind of an error from net.Listen.
func listenKind(err error) eggs.Kind {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return eggs.InUse
	case errors.Is(err, syscall.EACCES):
		return eggs.Permission
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return eggs.Invalid
	}
	return eggs.IO
}
