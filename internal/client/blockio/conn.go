package blockio

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// connPool holds the connections to block services, by address. A connection carries one request at a time.
type connPool struct {
	busyWait time.Duration // for tests: replaces diskRequest.busyWait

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
	stopped atomic.Bool // the request's context is done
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
	if !good || p.closed || b.stopped.Load() || len(p.idle[b.addr]) >= maxIdleConns {
		b.Close()
		return
	}
	b.used = time.Now()
	b.SetDeadline(time.Time{})
	p.idle[b.addr] = append(p.idle[b.addr], b)
}

// stop fails all pending and future I/O on the connection.
func (b *blockConn) stop() {
	b.stopped.Store(true)
	b.SetDeadline(time.Unix(1, 0))
}

// readBy and writeBy set the deadline of the next reads or writes, unless the connection is stopped.
func (b *blockConn) readBy(d time.Duration) {
	b.SetReadDeadline(time.Now().Add(d))
	if b.stopped.Load() {
		b.stop()
	}
}

func (b *blockConn) writeBy(d time.Duration) {
	b.SetWriteDeadline(time.Now().Add(d))
	if b.stopped.Load() {
		b.stop()
	}
}

// dialBlocks makes a connection to a block service.
func (c *Client) dialBlocks(ctx context.Context, addr string, secure bool) (*blockConn, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DialTimeout)
	defer cancel()
	alpn := ""
	if secure {
		alpn = wire.ALPNBlock
	}
	conn, err := c.cfg.Dial(ctx, addr, alpn)
	if err != nil {
		return nil, err
	}
	b := &blockConn{Conn: conn, addr: addr, secure: secure, r: bufio.NewReaderSize(conn, 16<<10)}
	b.wake.Conn = conn
	if !secure {
		b.writeBy(rpc.DialTimeout)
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

// diskRequest says where and how a request to a block service is sent.
type diskRequest struct {
	op       string
	disk     eggs.DiskID
	secure   bool          // use TLS regardless of Config.TLS
	busyWait time.Duration // how long to retry after Busy; 0: Config.Timeout
}

// onDisk runs one request on a disk. do reports whether the connection can be reused. While the block service replies
// Busy, the request is retried with backoff. If it ends without any other reply, IsBusy is true of the error.
func (c *Client) onDisk(ctx context.Context, r diskRequest, do func(b *blockConn) (good bool, err error)) error {
	begin := time.Now()
	var busy error
	for pause := minBusyBackoff; ; pause = min(2*pause, maxBusyBackoff) {
		err := c.tryDisk(ctx, r, do)
		switch {
		case IsBusy(err):
			busy = err
		case err != nil && busy != nil && ctx.Err() != nil:
			return &eggs.Error{Kind: eggs.Canceled, Err: errors.Join(ctx.Err(), busy)}
		default:
			return err
		}
		if time.Since(begin) >= cmp.Or(c.conns.busyWait, r.busyWait, c.cfg.Timeout) {
			return busy
		}
		select {
		case <-time.After(pause/2 + time.Duration(c.cfg.Random()%uint64(pause))):
		case <-ctx.Done():
			return &eggs.Error{Kind: eggs.Canceled, Err: errors.Join(ctx.Err(), busy)}
		case <-c.rpc.Context().Done():
			return busy
		}
	}
}

// IsBusy reports whether a request failed because the block service is overloaded. That says nothing about the block or
// the disk.
func IsBusy(err error) bool { return errors.Is(err, eggs.Busy) }

// tryDisk sends a request until it is answered, or fails on a new connection. The server may have closed an idle
// connection, so the failure of one says nothing about the disk.
func (c *Client) tryDisk(ctx context.Context, r diskRequest, do func(b *blockConn) (good bool, err error)) error {
	d := r.disk
	wrap := func(kind eggs.Kind, err error) error {
		return &eggs.Error{Op: "client." + r.op, Kind: kind, Disks: []eggs.DiskID{d}, Err: err}
	}
	addr, err := c.diskAddr(d)
	if err != nil {
		return err
	}
	secure := r.secure || !c.plainTo(addr)
	for {
		b := c.conns.take(addr, secure)
		if b == nil {
			if b, err = c.dialBlocks(ctx, addr, secure); err != nil {
				if ctx.Err() == nil {
					c.avoidNode(addr)
				}
				return wrap(eggs.Unavailable, err)
			}
		}
		stop := context.AfterFunc(ctx, b.stop)
		good, err := do(b)
		good = stop() && good // otherwise b.stop runs, and may end when another request has the connection
		c.conns.release(b, good)
		switch {
		case err == nil:
			return nil
		case eggs.KindOf(err) != eggs.Other:
			return wrap(eggs.Other, err)
		case ctx.Err() != nil:
			return wrap(eggs.Canceled, ctx.Err())
		case !b.reused || stalled(err) || !c.rpc.Map().Reachable(d):
			if !b.reused && !stalled(err) {
				c.avoidNode(addr) // a node that has just started closes connections until its disks are open
			}
			return wrap(eggs.Unavailable, err)
		}
	}
}

// stalled reports whether err is a timeout of the connection.
func stalled(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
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
