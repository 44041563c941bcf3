package blockio

import "time"

// This file has the hooks for the tests of package client, which run against a cluster in memory.

// SetBusyWait sets how long every request is retried while its disk is busy.
func (c *Client) SetBusyWait(d time.Duration) { c.conns.busyWait = d }

// SetFixedDelay sets the time after which a read is hedged and a write counts as stalled, regardless of the measured
// latencies.
func (c *Client) SetFixedDelay(d time.Duration) { c.latency.fixed = d }

// ProbeNow makes the next read of each avoided disk probe it.
func (c *Client) ProbeNow() {
	c.avoid.mu.Lock()
	defer c.avoid.mu.Unlock()
	for _, m := range c.avoid.read {
		m.until = time.Now()
	}
}
