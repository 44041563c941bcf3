package lease

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
)

// Change is a change of inodes in progress. No lease on them is granted before End.
type Change struct {
	t       *Table
	holder  uint64
	ids     []uint64
	waits   []*recall
	client  uint64 // see Unpin, also for pins
	pins    []Pin
	awaited []Pin  // of these
	seen    uint64 // fileChanges.count before the state for the reply is read

	// Answered marks a write-behind change, which the client has already acknowledged. It takes precedence over other
	// clients' reads and changes.
	Answered bool
}

// Change begins a change of inodes by a holder, or by a client without leases (0), and recalls the leases of others.
// The caller must Wait before it proposes the change.
func (t *Table) Change(holder uint64, ids []uint64) *Change { return t.change(holder, ids, 0, true) }

// ChangeSent is Change for a caller that knows that no other holder has yet to send the link of one of the files. It
// recalls a file only from those that have got it.
func (t *Table) ChangeSent(holder uint64, ids []uint64) *Change {
	return t.change(holder, ids, 0, false)
}

// ChangeReadTimes begins a change that only advances the access times of files, and tells their holders the new time.
func (t *Table) ChangeReadTimes(files []uint64, read int64) *Change {
	return t.change(0, files, read, false)
}

func (t *Table) change(holder uint64, ids []uint64, read int64, unsent bool) *Change {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		x := t.inodes[id]
		if x == nil {
			x = &inode{}
			t.inodes[id] = x
		}
		x.changing++
		if !eggs.InodeID(id).IsDir() {
			t.files[id]++
			t.events.add(id)
			x.unsent = unsent
		}
	}
	c := &Change{t: t, holder: holder, ids: ids, seen: t.events.count}
	if len(t.holders) == 0 {
		return c
	}
	before := t.last
	c.waits = t.recall(holder, ids, read, now)
	if t.last > before && read == 0 {
		for _, id := range ids {
			t.inodes[id].countRecall(now)
		}
	}
	return c
}

// countRecall counts a change that caused a recall. An inode with many of them is not leased for a while.
func (x *inode) countRecall(now time.Time) {
	if now.Sub(x.window) > hotWindow {
		x.window, x.hot = now, 0
	}
	if x.hot++; x.hot >= hotRecalls {
		x.hotUntil = now.Add(hotBackoff)
	}
}

// Ready waits until the leases of earlier leaders have expired and their holders have flushed. A write-behind change
// (answered) does not wait for the flushes. It fails if ctx is done first.
func (t *Table) Ready(ctx context.Context, answered bool) error {
	if err := sleepUntil(ctx, nil, t.ready); err != nil || answered {
		return err
	}
	for _, r := range t.flushes {
		if err := t.await(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// Settled reports whether Ready would return at once.
func (t *Table) Settled() bool {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	return !now.Before(t.ready) && !slices.ContainsFunc(t.flushes, func(r *recall) bool { return !r.over(now) })
}

// Silent waits until the table is ready, and returns the holders that have not responded to the new leader.
func (t *Table) Silent(ctx context.Context) (ids []uint64) {
	if t.Ready(ctx, false) != nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.flushes {
		if r.holder.pending[r.Number] == r {
			ids = append(ids, r.holder.id)
		}
	}
	return ids
}

// Wait waits until the table is ready, every recall is acknowledged or has lapsed, and the pins have ended. It fails if
// ctx is done first.
func (c *Change) Wait(ctx context.Context) error {
	if len(c.ids) == 0 { // such as a new session, which a holder may need in order to flush
		return nil
	}
	if err := c.t.Ready(ctx, c.Answered); err != nil {
		return err
	}
	for _, r := range c.waits {
		if err := c.t.await(ctx, r); err != nil {
			return err
		}
	}
	c.waits = nil
	return c.awaitPins(ctx)
}

// await returns when a recall is over. Its holder may get more time meanwhile.
func (t *Table) await(ctx context.Context, r *recall) error {
	for {
		t.mu.Lock()
		over, lapse := r.over(time.Now()), r.lapse
		t.mu.Unlock()
		if over {
			return nil
		}
		if err := sleepUntil(ctx, r.done, lapse); err != nil {
			return err
		}
	}
}

// sleepUntil waits until a time, or until done is closed.
func sleepUntil(ctx context.Context, done <-chan struct{}, end time.Time) error {
	left := time.Until(end)
	if left <= 0 {
		return nil
	}
	select {
	case <-done:
		return nil
	default:
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// BeginReply is called before the state for the reply is read. Otherwise Covers assumes that of the change's start.
func (c *Change) BeginReply() {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.seen = c.t.events.count
}

// Covers reports whether the changing holder may cache what is read of an inode from now on: it has a lease, and no
// other change of the inode is in progress.
func (c *Change) Covers(id uint64) bool {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	h := c.t.holders[c.holder]
	if h == nil || len(h.pending) > 0 {
		return false
	}
	if eggs.InodeID(id).IsDir() {
		x := c.t.inodes[id]
		return x != nil && slices.Contains(x.holders, h)
	}
	h.files.add(id)
	if c.t.events.since(c.seen, id) { // that change may have spared the holder, and be newer than the caller's view
		return false
	}
	own := 0
	if slices.Contains(c.ids, id) {
		own = 1
	}
	return c.t.files[id] == own
}

// End is called when the change has been applied, or never will be.
func (c *Change) End() {
	now := time.Now()
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.endUnpin(now)
	for _, id := range c.ids {
		c.t.inodes[id].changing--
		if !eggs.InodeID(id).IsDir() {
			c.t.events.add(id)
			if c.t.files[id]--; c.t.files[id] == 0 {
				delete(c.t.files, id)
			}
		}
		c.t.dropLater(id, now)
	}
}
