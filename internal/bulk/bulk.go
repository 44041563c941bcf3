// Package bulk sends several TLS records with one system call. Package tls makes a call for each record of 16 KiB, and
// each also costs a packet and may wake the peer. This package sees only ciphertext.
package bulk

import (
	"cmp"
	"net"
	"sync"
)

// bufferBytes hold sixteen records, and a short one. Four are just more than the kernel's largest packet, so each
// write of them would send a tiny second one.
const bufferBytes = 260 << 10

var buffers = sync.Pool{New: func() any { return new([bufferBytes]byte) }}

// Conn is the connection below a *tls.Conn. It has no buffer while it is idle.
type Conn struct {
	net.Conn

	mu  sync.Mutex
	out []byte // nil: writes pass through
}

// NetConn returns the wrapped connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Find returns the first connection of a type among conn and those that it wraps.
func Find[T net.Conn](conn net.Conn) (found T, ok bool) {
	for {
		found, ok = conn.(T)
		outer, wraps := conn.(interface{ NetConn() net.Conn })
		if ok || !wraps {
			return found, ok
		}
		conn = outer.NetConn()
	}
}

func (c *Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out == nil {
		return c.Conn.Write(p)
	}
	if len(c.out)+len(p) > bufferBytes {
		if err := c.flush(); err != nil {
			return 0, err
		}
	}
	c.out = append(c.out, p...)
	return len(p), nil
}

// flush sends the gathered records. mu is held.
func (c *Conn) flush() (err error) {
	if len(c.out) > 0 {
		_, err = c.Conn.Write(c.out)
		c.out = c.out[:0]
	}
	return err
}

// Gather runs write, and joins the records that it sends on conn. They are all sent when it returns, so write must not
// wait for an answer. After an error the connection is unusable. Without TLS it only runs write.
func Gather(conn net.Conn, write func() error) error {
	c, ok := Find[*Conn](conn)
	if !ok {
		return write()
	}
	buf := buffers.Get().(*[bufferBytes]byte)
	defer buffers.Put(buf)
	c.mu.Lock()
	c.out = buf[:0]
	c.mu.Unlock()
	err := write()
	c.mu.Lock()
	defer c.mu.Unlock()
	err = cmp.Or(err, c.flush())
	c.out = nil
	return err
}
