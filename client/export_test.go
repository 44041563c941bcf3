package client

import (
	"time"

	"eggsfs/eggs"
)

// KeepWriters keeps open files alive, as the client does by itself every few seconds, and waits for the replies.
func KeepWriters(c *Client, now time.Time) {
	for _, w := range c.files.dueWriters(now) {
		w.keepAlive()
	}
}

// SetPatience says how long a span waits for enough disks before it is written narrower.
func SetPatience(c *Client, d time.Duration) { c.shortages.patience = d }

// Lacks reports whether a span has found fewer disks than so many, and not enough since.
func Lacks(c *Client, need int) bool {
	c.shortages.mu.Lock()
	defer c.shortages.mu.Unlock()
	return !c.shortages.byWidth[need].seen.IsZero()
}

// SetSlack adds to all time limits for a peer's answer. A test that ends all the same did not wait for them.
func SetSlack(c *Client, d time.Duration) { c.rpc.SetSlack(d) }

// CutLeases cuts the client off from those who recall leases.
func (c *Client) CutLeases() { c.leases.Load().close() }

// RetireSession makes new changes in a group use another session, as after many unanswered requests.
func (c *Client) RetireSession(g eggs.GroupID) { c.rpc.RetireSession(g) }

// Behind is how many changes this client has answered before they were sent, and how many of them were lost.
func (c *Client) Behind() (answered, lost uint64) {
	return c.behind.answered.Load(), c.behind.failed.Load()
}

// GatherTime is how long a round gathers, LateAfter how long it waits for the one before.
const (
	GatherTime = gatherTime
	LateAfter  = lateAfter
)

// Budget is how many bytes the read-ahead of all readers may still take.
func Budget(c *Client) int64 { return c.budget.Load() }

// SetBusyWait sets how long a block request is retried while the reply is Busy.
func SetBusyWait(c *Client, d time.Duration) { c.blocks.SetBusyWait(d) }

// SetLate sets the time after which a disk counts as slow, regardless of its usual latency.
func SetLate(c *Client, d time.Duration) { c.blocks.SetFixedDelay(d) }

// TryAgain makes the next read of each avoided disk probe it.
func TryAgain(c *Client) { c.blocks.ProbeNow() }
