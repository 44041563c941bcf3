package memnet

import (
	"net"
	"sync"
	"time"
)

// conn is one end of a connection.
type conn struct {
	in, out       *stream
	local, remote net.Addr
	once          sync.Once
	forget        func()
}

func (c *conn) Read(b []byte) (int, error)  { return c.in.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }
func (c *conn) LocalAddr() net.Addr         { return c.local }
func (c *conn) RemoteAddr() net.Addr        { return c.remote }

// Close does what close(2) does: the peer reads what was sent, and then the end.
func (c *conn) Close() error {
	c.close(false)
	return nil
}

// CloseWrite does what shutdown(2) does with SHUT_WR: the peer reads the end, and can still answer.
func (c *conn) CloseWrite() error {
	c.out.closeWrite(false)
	return nil
}

// close closes both directions. With reset the peer loses what has not arrived.
func (c *conn) close(reset bool) {
	c.once.Do(func() {
		c.out.closeWrite(reset)
		c.in.closeRead()
		c.forget()
	})
}

func (c *conn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	c.in.readBy = t
	c.in.cond.Broadcast()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.sendBy = t
	c.out.cond.Broadcast()
	return nil
}
