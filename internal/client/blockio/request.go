package blockio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
	"eggsfs/wire"
)

// diskRequest says where and how a request to a block service is sent.
type diskRequest struct {
	op       string
	disk     eggs.DiskID
	secure   bool          // use TLS regardless of Config.TLS
	busyWait time.Duration // how long to retry after Busy; 0: Config.Timeout

	kind  flow.Kind
	bytes uint32 // of the payload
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
			if busy == nil && r.kind == flow.Write { // giving up after one long attempt would repeat the whole span
				begin = time.Now()
			}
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

// IsBusy reports whether a request failed because the block service or a link is overloaded. That says nothing about
// the block or the disk.
func IsBusy(err error) bool { return errors.Is(err, eggs.Busy) }

func (r diskRequest) wrap(kind eggs.Kind, err error) error {
	return &eggs.Error{Op: "client." + r.op, Kind: kind, Disks: []eggs.DiskID{r.disk}, Err: err}
}

// tryDisk sends a request when its disk's window admits it.
func (c *Client) tryDisk(ctx context.Context, r diskRequest, do func(b *blockConn) (good bool, err error)) error {
	addr, err := c.diskAddr(r.disk)
	if err != nil {
		return err
	}
	if PriorityOf(ctx) != wire.BlockRequest_CLIENT {
		r.kind = flow.Unlimited
	}
	t, err := c.flow.Begin(ctx, flow.Request{Node: addr, Disk: r.disk, Kind: r.kind, Bytes: int64(r.bytes)})
	switch {
	case err != nil && ctx.Err() != nil:
		return r.wrap(eggs.Canceled, ctx.Err())
	case err != nil:
		return err
	}
	err = c.tryConns(ctx, r, t, do)
	unavailable := err != nil && eggs.KindOf(err) == eggs.Unavailable && ctx.Err() == nil
	t.End(err, unavailable && (stalled(err) || !c.rpc.Map().Reachable(r.disk)))
	return err
}

// tryConns sends a request until it is answered, or fails on a new connection. The server may have closed an idle
// connection, so the failure of one says nothing about the disk.
func (c *Client) tryConns(ctx context.Context, r diskRequest, t *flow.Transfer,
	do func(b *blockConn) (good bool, err error),
) (err error) {
	secure := r.secure || !c.plainTo(t.Node)
	for {
		b := c.conns.take(t.Node, secure)
		if b == nil {
			if b, err = c.dialBlocks(t, secure); IsBusy(err) {
				return r.wrap(eggs.Busy, err)
			} else if err != nil {
				if ctx.Err() == nil {
					c.avoidNode(t.Node)
				}
				return r.wrap(eggs.Unavailable, err)
			}
		}
		b.transfer = t
		t.Attach(b.Conn, b.stop)
		stop := context.AfterFunc(ctx, b.stop)
		good, err := do(b)
		good = stop() && good // otherwise b.stop runs, and may end when another request has the connection
		overloaded, reused := t.Detach(err), b.reused
		c.conns.release(b, good)
		switch {
		case err == nil:
			return nil
		case eggs.KindOf(err) != eggs.Other:
			return r.wrap(eggs.Other, err)
		case ctx.Err() != nil:
			return r.wrap(eggs.Canceled, ctx.Err())
		case overloaded && c.rpc.Map().Reachable(r.disk):
			return r.wrap(eggs.Busy, overloadError(err))
		case !reused || stalled(err) || !c.rpc.Map().Reachable(r.disk):
			if !reused && !stalled(err) {
				c.avoidNode(t.Node) // a node that has just started closes connections until its disks are open
			}
			return r.wrap(eggs.Unavailable, err)
		}
	}
}

func overloadError(cause error) error {
	return &eggs.Error{Kind: eggs.Busy, Err: fmt.Errorf("the disk or its link is overloaded: %w", cause)}
}

// stalled reports whether err is a timeout of the connection.
func stalled(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}
