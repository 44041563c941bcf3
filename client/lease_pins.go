package client

import (
	"bytes"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// pinMargin is the end of a pin that the kernel is not told of. It counts a timeout from when the calling thread runs
// again, and rounds it up to its clock's tick.
const pinMargin = 100 * time.Millisecond

func (p privateMethods) PinName(dir eggs.InodeID, name string, target eggs.InodeID) time.Duration {
	return p.c.leased.pin(dir, func(h *holder) time.Duration {
		return cacheOf(h).PinName(uint64(dir), name, uint64(target))
	})
}

func (p privateMethods) PinnedName(dir eggs.InodeID, name string) (eggs.InodeID, time.Duration) {
	if p.c.leased == nil {
		return 0, 0
	}
	target, left := cacheOf(p.c.leased.holder.Load()).PinnedName(uint64(dir), name)
	return eggs.InodeID(target), max(left-pinMargin, 0)
}

func (p privateMethods) PinPermissions(shown private.Permissions) time.Duration {
	isShown := func(a *Attr) bool {
		return a.Mode == shown.Mode && a.UID == shown.UID && a.GID == shown.GID &&
			bytes.Equal(a.Xattrs[acl.Access], shown.Xattrs[acl.Access]) &&
			bytes.Equal(a.Xattrs[acl.Default], shown.Xattrs[acl.Default])
	}
	return p.c.leased.pin(shown.Dir, func(h *holder) time.Duration {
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
