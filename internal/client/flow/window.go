package flow

import (
	"slices"
	"time"

	"eggsfs/eggs"
)

// Limits of a window.
const (
	// A transfer should take targetDelay and targetTrips round trips. That keeps a link full despite the round trip
	// between two requests of a connection, and lets a hard disk sort some twenty reads.
	targetDelay = 200 * time.Millisecond
	targetTrips = 4

	firstWindow = 1 << 20  // bytes; it doubles with each round of transfers that is fast enough
	maxWindow   = 64 << 20 // bytes; more than a disk delivers between continents
	minCost     = 64 << 10 // bytes that a transfer counts at least, since it takes a connection and a seek

	// minTransfers is how many transfers a share may always have. One crosses the link while the disk serves the other.
	minTransfers = 2
	// smallBytes is the size up to which transfers have a share of their own, so that they don't wait behind streams.
	smallBytes = 128 << 10
)

type windowKey struct {
	disk eggs.DiskID
	kind Kind
}

// window bounds the bytes in flight to or from one disk. It is guarded by Controller.mu.
type window struct {
	kind     Kind
	node     *node // of the last transfer
	size     int64
	inFlight int64
	shares   []*share // those with a transfer

	moved     time.Time // when a transfer last made progress
	completed time.Time // when one last succeeded
	queued    time.Time // when the disk last said that one is queued
	arriving  time.Time // when it last said that a payload is still arriving

	progressed   bool // since the waiting transfers were last told
	unresponsive bool // a transfer has stalled, and none has succeeded since
}

type shareKey struct {
	user  any
	small bool
}

// share holds the small or the large transfers of one user.
type share struct {
	key       shareKey
	waiting   []*Transfer
	transfers int
	inFlight  int64
}

func (c *Controller) windowOf(disk eggs.DiskID, kind Kind) *window {
	key := windowKey{disk, kind}
	w := c.windows[key]
	if w == nil {
		if c.windows == nil {
			c.windows = map[windowKey]*window{}
		}
		w = &window{kind: kind, size: firstWindow}
		c.windows[key] = w
	}
	return w
}

func (t *Transfer) cost() int64 { return max(t.Bytes, minCost) }

func (w *window) enqueue(t *Transfer, key shareKey) {
	i := slices.IndexFunc(w.shares, func(s *share) bool { return s.key == key })
	if i < 0 {
		i, w.shares = len(w.shares), append(w.shares, &share{key: key})
	}
	t.share, w.node = w.shares[i], t.node
	t.share.waiting = append(t.share.waiting, t)
}

// next admits the first transfer of the share with the fewest bytes in flight, or returns nil if none may start.
func (w *window) next() *Transfer {
	open := w.inFlight < w.size || w.kind == Unlimited
	var least *share
	for _, s := range w.shares {
		if len(s.waiting) > 0 && (open || s.transfers < minTransfers) && (least == nil || s.inFlight < least.inFlight) {
			least = s
		}
	}
	if least == nil {
		return nil
	}
	t := least.waiting[0]
	least.waiting = slices.Delete(least.waiting, 0, 1)
	least.transfers++
	least.inFlight += t.cost()
	w.inFlight += t.cost()
	return t
}

// release undoes next.
func (w *window) release(t *Transfer) {
	t.share.transfers--
	t.share.inFlight -= t.cost()
	w.inFlight -= t.cost()
	w.dropUnusedShares()
}

// withdraw undoes enqueue.
func (w *window) withdraw(t *Transfer) {
	t.share.waiting = slices.DeleteFunc(t.share.waiting, func(other *Transfer) bool { return other == t })
	w.dropUnusedShares()
}

func (w *window) dropUnusedShares() {
	w.shares = slices.DeleteFunc(w.shares, func(s *share) bool { return s.transfers == 0 && len(s.waiting) == 0 })
}

func (w *window) waiters() (all []*Transfer) {
	for _, s := range w.shares {
		all = append(all, s.waiting...)
	}
	return all
}

// adjust resizes the window after a successful transfer. A whole round of them scales it by the ratio of the target to
// their delay, but at most doubles it. It grows only while it is the limit.
func (w *window) adjust(t *Transfer, took time.Duration) {
	target := targetDelay + targetTrips*t.node.minRTT
	growth := min(1, float64(target)/float64(max(took, 1))-1)
	if growth < 0 || w.inFlight >= w.size {
		w.size = min(max(w.size+int64(growth*float64(t.cost())), 0), maxWindow)
	}
}
