package client

import "time"

// SetBusyWait sets how long a block request is repeated while the answer is Busy.
func SetBusyWait(c *Client, d time.Duration) { c.blocks.busyWait = d }
