package httpd

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// writeChecks is how often a blocked write is retried within the stall timeout. The kernel wakes a writer only when a
// third of its buffer is free, which takes a slow reader longer than the timeout.
const writeChecks = 4

// stallListener returns connections on which a read or write without a deadline fails if it makes no progress.
type stallListener struct {
	net.Listener
	stall time.Duration
}

func (l stallListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &stallConn{Conn: c, stall: l.stall}, nil
}

type stallConn struct {
	net.Conn
	stall                 time.Duration
	readLimit, writeLimit atomic.Bool // the caller has set a deadline
	stalled               error       // of a read; the rest of that body must not be parsed as a request

	invite    func() error // asks the client for the body of its request, if it waits for that
	uninvited atomic.Bool  // its request was answered without that
}

func (c *stallConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *stallConn) SetReadDeadline(t time.Time) error {
	c.readLimit.Store(!t.IsZero())
	return c.Conn.SetReadDeadline(t)
}

func (c *stallConn) SetWriteDeadline(t time.Time) error {
	c.writeLimit.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

func (c *stallConn) Read(p []byte) (int, error) {
	switch {
	case c.stalled != nil:
		return 0, c.stalled
	case c.readLimit.Load() && c.invite != nil: // a handler reads without a deadline, so this drains the body
		c.stalled = errNotInvited
		c.uninvited.Store(true)
		return 0, c.stalled
	case c.readLimit.Load():
		return c.Conn.Read(p)
	case c.invite != nil:
		invite := c.invite
		c.invite = nil
		if err := invite(); err != nil {
			return 0, err
		}
	}
	if err := c.Conn.SetReadDeadline(time.Now().Add(c.stall)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.stalled = err
	}
	return n, err
}

// Close first drains a body that the client may have sent without waiting to be asked: see drainTime.
func (c *stallConn) Close() error {
	if c.uninvited.Swap(false) && c.Conn.SetReadDeadline(time.Now().Add(drainTime)) == nil {
		_, _ = io.Copy(io.Discard, c.Conn) // until the client closes the connection, as the response tells it to
	}
	return c.Conn.Close()
}

func (c *stallConn) Write(p []byte) (sent int, err error) {
	if c.writeLimit.Load() {
		return c.Conn.Write(p)
	}
	for blocked := 0; ; {
		if err := c.Conn.SetWriteDeadline(time.Now().Add(c.stall / writeChecks)); err != nil {
			return sent, err
		}
		n, err := c.Conn.Write(p[sent:])
		if sent, blocked = sent+n, blocked+1; n > 0 {
			blocked = 0
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || blocked == writeChecks {
			return sent, err
		}
	}
}
