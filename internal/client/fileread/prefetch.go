package fileread

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
)

// maxPrefetched bounds the files that wait to be opened. Inline ones take up to 16 KiB each outside the budget.
const maxPrefetched = maxFilesAhead * maxScans

// prefetched is a file that was opened ahead of its program.
type prefetched struct {
	r       *Reader
	scan    *scan // that expects it, or nil; guarded by Client.mu
	started time.Time
	done    chan struct{} // closed when r has its spans, or err is set
	err     error
}

// prefetch opens and reads a file in the background. It reports false if a limit prevents that.
func (c *Client) prefetch(user any, id eggs.InodeID, by *scan) bool {
	if c.inline.contents.Contains(id) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.prefetched[id]; p != nil {
		p.scan = by
		return true
	}
	if !c.budget.mayPrefetch(user) || len(c.prefetched) >= maxPrefetched {
		return false
	}
	p := &prefetched{r: c.newReader(user, id), scan: by, started: time.Now(), done: make(chan struct{})}
	c.prefetched[id] = p
	fetch := func() {
		defer close(p.done)
		ctx, cancel := c.limit(p.r.ctx)
		defer cancel()
		if p.err = p.r.load(ctx); p.err != nil || !prefetchable(p.r.size) {
			return
		}
		if s := p.r.cachedSpan(0); s != nil && s.Inline == nil && c.budget.mayPrefetch(user) {
			p.r.ahead.expect(0)
		}
	}
	if !c.rpc.Go(fetch) {
		p.err = eggs.Canceled
		close(p.done)
	}
	return true
}

// Anticipate starts to fetch a file that a program has opened and not read yet, if files are being read whole. Unless
// the result is nil, the caller calls it if the program closes the file without a read.
func (c *Client) Anticipate(ctx context.Context, id eggs.InodeID) (unread func()) {
	if c.spans == nil || c.wholeReads.Load() < wholeAfter || !c.prefetch(flow.UserOf(ctx), id, nil) {
		return nil
	}
	return func() {
		c.wholeReads.Store(0)
		if p := c.takePrefetched(id); p != nil {
			p.r.Close()
		}
	}
}

func (c *Client) takePrefetched(id eggs.InodeID) *prefetched {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.prefetched[id]
	delete(c.prefetched, id)
	return p
}

// openPrefetched returns the reader of a prefetched file, or nil. The error of a prefetch is ignored.
func (c *Client) openPrefetched(ctx context.Context, id eggs.InodeID) *Reader {
	p := c.takePrefetched(id)
	if p == nil {
		return nil
	}
	if p.r.user != flow.UserOf(ctx) { // it would wait for the turns of the other user
		p.r.Close()
		return nil
	}
	select {
	case <-p.done:
		if p.err == nil {
			return p.r
		}
	case <-ctx.Done():
	}
	p.r.Close()
	return nil
}

// expirePrefetched drops the scans that have been idle since that time, and the idle files that no other scan expects.
// During an outage it drops such files even if their fetches are in progress, since those may wait without limit.
func (c *Client) expirePrefetched(before time.Time) {
	active := map[*scan]bool{}
	for _, s := range c.scans.Values() {
		if s.idleSince(before) {
			c.scans.Remove(s.dir)
		} else {
			active[s] = true
		}
	}
	var old []*Reader
	stalled := c.rpc.Stalled()
	c.mu.Lock()
	for id, p := range c.prefetched {
		unexpected := p.started.Before(before) && !active[p.scan]
		if unexpected && (stalled || p.r.ahead.idleSince(before)) {
			old = append(old, p.r)
			delete(c.prefetched, id)
		}
	}
	c.mu.Unlock()
	for _, r := range old {
		r.Close()
	}
}
