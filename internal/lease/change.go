package lease

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
)

// Change is a change of inodes that is under way. Nobody gets a lease of them before End.
type Change struct {
	t      *Table
	holder uint64
	ids    []uint64
	waits  []*recall

	// Answered says that its caller does not wait for it any more. It comes before what others want to know or to
	// change.
	Answered bool
}

// Change begins a change of inodes by a holder, or by somebody who is none (0), and recalls what others have of them.
// The caller must Wait before it proposes the change.
func (t *Table) Change(holder uint64, ids []uint64) *Change {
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
		}
	}
	c := &Change{t: t, holder: holder, ids: ids}
	if len(t.holders) == 0 {
		return c
	}
	before := t.last
	c.waits = t.recall(holder, ids, now)
	if t.last > before {
		for _, id := range ids {
			t.inodes[id].heat(now)
		}
	}
	return c
}

// heat counts a change that recalled somebody. An inode with many of them is not leased for a while.
func (x *inode) heat(now time.Time) {
	if now.Sub(x.window) > barWindow {
		x.window, x.hot = now, 0
	}
	if x.hot++; x.hot >= barAfter {
		x.barred = now.Add(barTime)
	}
}

// Ready returns when no holder of an earlier leader trusts its leases any more, and all have sent what they had
// answered; a change that was answered does not wait for that. It fails when ctx ends before.
func (t *Table) Ready(ctx context.Context, answered bool) error {
	if err := sleepUntil(ctx, nil, t.ready); err != nil || answered {
		return err
	}
	for _, r := range t.late {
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
	return !now.Before(t.ready) && !slices.ContainsFunc(t.late, func(r *recall) bool { return !r.over(now) })
}

// Silent returns the holders that have not answered a new leader, when none of them is waited for any more.
func (t *Table) Silent(ctx context.Context) (ids []uint64) {
	if t.Ready(ctx, false) != nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.late {
		if r.of.pending[r.Number] == r {
			ids = append(ids, r.of.id)
		}
	}
	return ids
}

// Wait returns when every recall is answered or has lapsed, and no holder of an earlier leader trusts its leases any
// more. It fails when ctx ends before.
func (c *Change) Wait(ctx context.Context) error {
	if len(c.ids) == 0 { // a session, say, which a holder may need before it can send what it has answered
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
	return nil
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

// Covers reports whether the holder that makes the change may be told what is read of an inode from now on: it has a
// lease, and nobody else is changing the same.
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
	own := 0
	if slices.Contains(c.ids, id) {
		own = 1
	}
	return c.t.files[id] == own
}

// End says that the change has landed, or never will.
func (c *Change) End() {
	now := time.Now()
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	for _, id := range c.ids {
		c.t.inodes[id].changing--
		if !eggs.InodeID(id).IsDir() {
			if c.t.files[id]--; c.t.files[id] == 0 {
				delete(c.t.files, id)
			}
		}
		c.t.dropLater(id, now)
	}
}
