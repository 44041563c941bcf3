package client

// FreeStreamMemory returns the bytes of Config.StreamMemory that are not reserved.
func FreeStreamMemory(c *Client) int64 { return c.streamBudget.Free() }

// FlashUploadBytes returns the memory of the large spans that are on their way to flash.
func FlashUploadBytes(c *Client) int64 { return c.flashUploads.Load() }
