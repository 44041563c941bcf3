package client

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/attribution"
)

// KeepWriters keeps open files alive, as the client does by itself every few seconds, and waits for the replies.
func KeepWriters(c *Client, now time.Time) {
	for _, w := range c.files.dueWriters(now) {
		w.keepAlive()
	}
}

// SetShortageWait sets how long a span waits for enough disks before it is written narrower.
func SetShortageWait(c *Client, d time.Duration) { c.shortages.MaxWait = d }

// Lacks reports whether a span has found fewer disks than so many, and not enough since.
func Lacks(c *Client, need int) bool {
	return c.shortages.Seen(need)
}

// CutLeases closes the client's recall streams.
func (c *Client) CutLeases() { c.leased.holder.Load().close() }

// RetireSession makes new changes in a group use another session, as after many unanswered requests.
func (c *Client) RetireSession(g eggs.GroupID) { c.rpc.RetireSession(g) }

// Deferred returns how many changes this client has acknowledged before they were sent, and how many of them were lost.
func (c *Client) Deferred() (deferred, lost uint64) {
	b := c.writeBehind
	return b.acknowledged.Load(), b.failed.Load()
}

// Timing of write-behind batches.
const (
	BatchDelay   = batchDelay
	OverdueAfter = overdueAfter
)

// Budget is how many bytes the read-ahead of all readers may still take.
func Budget(c *Client) int64 { return c.reads.Budget() }

// SetBusyWait sets how long a block request is retried while the reply is Busy.
func SetBusyWait(c *Client, d time.Duration) { c.blocks.SetBusyWait(d) }

// SetSlowAfter sets the time after which a disk counts as slow, regardless of its usual latency.
func SetSlowAfter(c *Client, d time.Duration) { c.blocks.SetFixedDelay(d) }

// ProbeNow makes the next read of each avoided disk probe it.
func ProbeNow(c *Client) { c.blocks.ProbeNow() }

// ReplaceHolder gives the client a new identity as a lease holder, as a change with an unknown outcome does.
func (c *Client) ReplaceHolder() { c.leased.holder.Load().replace() }

// SetMaxHomeEntries lowers the size up to which a home stays in one shard, for one test.
func SetMaxHomeEntries(t *testing.T, n int64) {
	was := maxHomeEntries
	t.Cleanup(func() { maxHomeEntries = was })
	maxHomeEntries = n
}

// LeasedDirs counts the leased directories of a tree that has no gap in its leases.
func (c *Client) LeasedDirs(top eggs.InodeID) (n int) {
	h := c.leased.holder.Load()
	if len(h.uncached([]eggs.InodeID{top})) > 0 {
		return 0
	}
	list, _, _, _ := cacheOf(h).List(uint64(top), 0, walkNames)
	for _, dir := range subdirsOf(list) {
		n += c.LeasedDirs(dir)
	}
	return n + 1
}

// CountLoad makes a client count its load although it has no node to report to.
func (c *Client) CountLoad() { c.load = attribution.New() }
