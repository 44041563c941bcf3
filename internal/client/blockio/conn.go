package blockio

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// connPool holds the connections to block services, by address. A connection carries one request at a time.
type connPool struct {
	busyWait  time.Duration // for tests: replaces diskRequest.busyWait
	extraIdle int           // is added to maxIdleConns

	mu     sync.Mutex
	idle   map[string][]*blockConn
	busy   map[*blockConn]struct{}
	closed bool
}

// blockConn is one connection to a block service.
type blockConn struct {
	net.Conn
	r       *bufio.Reader
	head    []byte // reused for the header of each put
	wake    wire.Wake
	addr    string
	secure  bool // TLS
	used    time.Time
	reused  bool
	stopped atomic.Bool // the request has stalled, or its context is done

	transfer *flow.Transfer // the present request
}

func (p *connPool) expire(before time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr, list := range p.idle {
		keep := list[:0]
		for _, b := range list {
			if b.used.Before(before) {
				b.Close()
			} else {
				keep = append(keep, b)
			}
		}
		if len(keep) == 0 {
			delete(p.idle, addr)
			continue
		}
		p.idle[addr] = keep
	}
}

func (p *connPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, list := range p.idle {
		for _, b := range list {
			b.Close()
		}
	}
	p.idle = nil
	for b := range p.busy {
		b.Close()
	}
}

// drop closes all connections to an address; requests on them fail.
func (p *connPool) drop(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.idle[addr] {
		b.Close()
	}
	delete(p.idle, addr)
	for b := range p.busy {
		if b.addr == addr {
			b.Close()
		}
	}
}

// take returns an idle connection, with or without TLS, or nil if there is none.
func (p *connPool) take(addr string, secure bool) *blockConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.idle[addr]
	at := len(list) - 1
	for at >= 0 && list[at].secure != secure {
		at--
	}
	if at < 0 {
		return nil
	}
	b := list[at]
	p.idle[addr] = slices.Delete(list, at, at+1)
	b.reused = true
	p.busy[b] = struct{}{}
	return b
}

// add registers a new connection. It returns false if the pool is closed.
func (p *connPool) add(b *blockConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	if p.busy == nil {
		p.busy = make(map[*blockConn]struct{})
		p.idle = make(map[string][]*blockConn)
	}
	p.busy[b] = struct{}{}
	return true
}

// release returns a connection to the pool, or closes it if it cannot be reused.
func (p *connPool) release(b *blockConn, good bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.busy, b)
	if !good || p.closed || b.stopped.Load() || len(p.idle[b.addr]) >= maxIdleConns+p.extraIdle {
		b.Close()
		return
	}
	b.used, b.transfer = time.Now(), nil
	p.idle[b.addr] = append(p.idle[b.addr], b)
}

// stop fails all pending and future I/O on the connection.
func (b *blockConn) stop() {
	b.stopped.Store(true)
	b.SetDeadline(time.Unix(1, 0))
}

// dialBlocks makes a connection to a block service. Kind Busy if an overloaded link has prevented that.
func (c *Client) dialBlocks(t *flow.Transfer, secure bool) (*blockConn, error) {
	limit := readStall
	if !c.rpc.Map().Reachable(t.Disk) {
		limit = rpc.DialTimeout
	}
	alpn := ""
	if secure {
		alpn = wire.ALPNBlock
	}
	conn, overloaded, err := t.Dial(limit, func(ctx context.Context) (net.Conn, error) {
		return c.cfg.Dial(ctx, t.Node, alpn)
	})
	if overloaded && c.rpc.Map().Reachable(t.Disk) {
		return nil, overloadError(err)
	}
	if err != nil {
		return nil, err
	}
	b := &blockConn{Conn: conn, addr: t.Node, secure: secure, r: bufio.NewReaderSize(conn, 16<<10)}
	b.wake.Conn = conn
	if !secure {
		conn.SetWriteDeadline(time.Now().Add(rpc.DialTimeout))
		defer conn.SetWriteDeadline(time.Time{})
		if _, err := conn.Write([]byte(wire.PlainBlockMagic)); err != nil {
			conn.Close()
			return nil, err
		}
	}
	if !c.conns.add(b) {
		conn.Close()
		return nil, eggs.E("client.Dial", eggs.Unavailable, "the client is closed")
	}
	return b, nil
}

// diskAddr returns where a disk is served now.
func (c *Client) diskAddr(d eggs.DiskID) (string, error) {
	cluster := c.rpc.Map()
	disk := cluster.Disk(d)
	if disk == nil {
		return "", &eggs.Error{
			Op: "client.Disk", Kind: eggs.Unavailable, Disks: []eggs.DiskID{d},
			Err: errors.New("no such disk is known"),
		}
	}
	n := cluster.Node(eggs.NodeID(disk.Node))
	if n == nil || n.Address == "" {
		return "", &eggs.Error{
			Op: "client.Disk", Kind: eggs.Unavailable, Disks: []eggs.DiskID{d},
			Err: errors.New("no node serves this disk now"),
		}
	}
	return n.Address, nil
}

// plainTo reports whether connections to an address use plain TCP.
func (c *Client) plainTo(addr string) bool {
	return c.cfg.TLS == "off" || c.cfg.TLS == "auto" && loopback(addr)
}

// loopback reports whether an address is this machine's own.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
