package client

// FreeStreamMemory returns the bytes of Config.StreamMemory that are not reserved.
func FreeStreamMemory(c *Client) int64 { return c.streamBudget.Free() }
