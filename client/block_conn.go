package client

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
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

// blockConns keeps unused connections to block services, by address. Each connection carries one request at a time.
type blockConns struct {
	busyWait time.Duration // for tests: replaces diskRequest.busyWait

	mu     sync.Mutex
	idle   map[string][]*blockConn
	busy   map[*blockConn]struct{}
	closed bool
}

// blockConn is one connection to a block service.
type blockConn struct {
	net.Conn
	slack   time.Duration // as Client.slack
	r       *bufio.Reader
	wake    wire.Wake
	addr    string
	secure  bool // TLS
	used    time.Time
	reused  bool
	stopped atomic.Bool // the request's context is over
}

func (bs *blockConns) expire(before time.Time) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	for addr, list := range bs.idle {
		keep := list[:0]
		for _, b := range list {
			if b.used.Before(before) {
				b.Close()
			} else {
				keep = append(keep, b)
			}
		}
		if len(keep) == 0 {
			delete(bs.idle, addr)
			continue
		}
		bs.idle[addr] = keep
	}
}

func (bs *blockConns) close() {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	bs.closed = true
	for _, list := range bs.idle {
		for _, b := range list {
			b.Close()
		}
	}
	bs.idle = nil
	for b := range bs.busy {
		b.Close()
	}
}

// drop closes all connections to an address; requests on them fail.
func (bs *blockConns) drop(addr string) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	for _, b := range bs.idle[addr] {
		b.Close()
	}
	delete(bs.idle, addr)
	for b := range bs.busy {
		if b.addr == addr {
			b.Close()
		}
	}
}

// take returns an unused connection, with or without TLS, or nil when there is none.
func (bs *blockConns) take(addr string, secure bool) *blockConn {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	list := bs.idle[addr]
	at := len(list) - 1
	for at >= 0 && list[at].secure != secure {
		at--
	}
	if at < 0 {
		return nil
	}
	b := list[at]
	bs.idle[addr] = slices.Delete(list, at, at+1)
	b.reused = true
	bs.busy[b] = struct{}{}
	return b
}

// add counts a new connection. It reports false when the client is closed.
func (bs *blockConns) add(b *blockConn) bool {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if bs.closed {
		return false
	}
	if bs.busy == nil {
		bs.busy = make(map[*blockConn]struct{})
		bs.idle = make(map[string][]*blockConn)
	}
	bs.busy[b] = struct{}{}
	return true
}

// give returns a connection for others to use. One that is not good any more is closed.
func (bs *blockConns) give(b *blockConn, good bool) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	delete(bs.busy, b)
	if !good || bs.closed || b.stopped.Load() || len(bs.idle[b.addr]) >= blockSpare {
		b.Close()
		return
	}
	b.used = time.Now()
	b.SetDeadline(time.Time{})
	bs.idle[b.addr] = append(bs.idle[b.addr], b)
}

// stop makes everything fail that waits on the connection, now and later.
func (b *blockConn) stop() {
	b.stopped.Store(true)
	b.SetDeadline(time.Unix(1, 0))
}

// readBy and writeBy bound the next reads and writes, unless the context is over.
func (b *blockConn) readBy(d time.Duration) {
	b.SetReadDeadline(time.Now().Add(d + b.slack))
	if b.stopped.Load() {
		b.stop()
	}
}

func (b *blockConn) writeBy(d time.Duration) {
	b.SetWriteDeadline(time.Now().Add(d + b.slack))
	if b.stopped.Load() {
		b.stop()
	}
}

// dialBlocks makes a connection to a block service.
func (c *Client) dialBlocks(ctx context.Context, addr string, secure bool) (*blockConn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.rpc.WithSlack(rpc.DialTimeout))
	defer cancel()
	alpn := ""
	if secure {
		alpn = wire.ALPNBlock
	}
	conn, err := c.o.Dial(ctx, addr, alpn)
	if err != nil {
		return nil, err
	}
	b := &blockConn{
		Conn: conn, addr: addr, secure: secure, slack: c.rpc.WithSlack(0), r: bufio.NewReaderSize(conn, 16<<10),
	}
	b.wake.Conn = conn
	if !secure {
		b.writeBy(rpc.DialTimeout)
		if _, err := conn.Write([]byte(wire.PlainBlockMagic)); err != nil {
			conn.Close()
			return nil, err
		}
	}
	if !c.blocks.add(b) {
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

// plainTo says whether block connections to an address do without TLS.
func (c *Client) plainTo(addr string) bool {
	return c.o.BlockTLS == "off" || c.o.BlockTLS == "auto" && loopback(addr)
}

// diskRequest says where and how a request to a block service is sent.
type diskRequest struct {
	op       string
	disk     eggs.DiskID
	secure   bool          // use TLS even where the client would do without
	busyWait time.Duration // how long it is repeated while the answer is Busy; 0: Options.Timeout
}

// onDisk runs one request with a disk. do reports whether the connection may be used again. While the block service
// answers Busy, the request is repeated with growing pauses. If it ends without another answer, for whatever reason,
// isBusy is true of the error.
func (c *Client) onDisk(ctx context.Context, r diskRequest, do func(b *blockConn) (good bool, err error)) error {
	begin := time.Now()
	var busy error
	for pause := busyPauseFirst; ; pause = min(2*pause, busyPauseLast) {
		err := c.tryDisk(ctx, r, do)
		switch {
		case isBusy(err):
			busy = err
		case err != nil && busy != nil && ctx.Err() != nil:
			return &eggs.Error{Kind: eggs.Canceled, Err: errors.Join(ctx.Err(), busy)}
		default:
			return err
		}
		if time.Since(begin) >= cmp.Or(c.blocks.busyWait, r.busyWait, c.o.Timeout) {
			return busy
		}
		select {
		case <-time.After(pause/2 + time.Duration(c.o.Random()%uint64(pause))):
		case <-ctx.Done():
			return &eggs.Error{Kind: eggs.Canceled, Err: errors.Join(ctx.Err(), busy)}
		case <-c.ctx.Done():
			return busy
		}
	}
}

// isBusy reports whether a request failed because the block service is overloaded. That says nothing about the block
// or the disk.
func isBusy(err error) bool { return errors.Is(err, eggs.Busy) }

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
		b := c.blocks.take(addr, secure)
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
		c.blocks.give(b, good)
		switch {
		case err == nil:
			return nil
		case eggs.KindOf(err) != eggs.Other:
			return wrap(eggs.Other, err)
		case ctx.Err() != nil:
			return wrap(eggs.Canceled, ctx.Err())
		case !b.reused || stalled(err) || !c.rpc.Map().Reachable(d):
			if !b.reused && !stalled(err) {
				c.avoidNode(addr) // a node that has just started hangs up until its disks are open
			}
			return wrap(eggs.Unavailable, err)
		}
	}
}

// stalled reports whether err is a time-out of the connection.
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
