package client

import (
	"bytes"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// DirPermissions are the permissions of a directory, as in its Attr.
type DirPermissions struct {
	Dir            eggs.InodeID
	Mode, UID, GID uint32
	Xattrs         map[string][]byte
}

// pinMargin is the end of a pin that the kernel is not told of. It counts a timeout from when the calling thread runs
// again, and rounds it up to its clock's tick.
const pinMargin = 100 * time.Millisecond

// PinName returns how long a kernel may cache a name that leads to the directory target. Other clients' changes of
// the name wait for that. It sends no request, and returns 0 unless the name is leased.
func (c *Client) PinName(dir eggs.InodeID, name string, target eggs.InodeID) time.Duration {
	return c.leased.pin(dir, func(h *holder) time.Duration {
		return cacheOf(h).PinName(uint64(dir), name, uint64(target))
	})
}

// PinnedName returns the target of a name's last PinName, and how long a kernel may still cache that, or 0.
func (c *Client) PinnedName(dir eggs.InodeID, name string) (eggs.InodeID, time.Duration) {
	if c.leased == nil {
		return 0, 0
	}
	target, left := cacheOf(c.leased.holder.Load()).PinnedName(uint64(dir), name)
	return eggs.InodeID(target), max(left-pinMargin, 0)
}

// PinPermissions is PinName for the permissions of a directory.
func (c *Client) PinPermissions(shown DirPermissions) time.Duration {
	isShown := func(a *Attr) bool {
		return a.Mode == shown.Mode && a.UID == shown.UID && a.GID == shown.GID &&
			bytes.Equal(a.Xattrs[acl.Access], shown.Xattrs[acl.Access]) &&
			bytes.Equal(a.Xattrs[acl.Default], shown.Xattrs[acl.Default])
	}
	return c.leased.pin(shown.Dir, func(h *holder) time.Duration {
		return cacheOf(h).PinPermissions(uint64(shown.Dir), isShown)
	})
}

// pin returns the timeout for the kernel. The lease is renewed early, since the kernel's cache spares it all use. l may
// be nil.
func (l *leased) pin(dir eggs.InodeID, take func(*holder) time.Duration) time.Duration {
	if l == nil {
		return 0
	}
	l.pins.Store(true)
	h := l.holder.Load()
	left := take(h)
	if left == 0 {
		return 0
	}
	h.renewSoon(dir.Shard().Group(), left-pinMargin)
	return max(left-pinMargin, 0)
}

// acknowledgement returns the answer to a recall that has been applied.
func (h *holder) acknowledgement(r *wire.Recall) *wire.Recall {
	ack := &wire.Recall{Group: r.Group, Term: r.Term, Number: r.Number}
	if pins, left := cacheOf(h).Pins(r.Inodes); len(pins) > 0 {
		ack.Pins, ack.PinnedNs, ack.PinnedBy = pins, int64(left), h.c.registrations.Client()
	}
	return ack
}
