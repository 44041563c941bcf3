package client

// Counters are what a client has done since it was made, for metrics.
type Counters struct {
	Retries   uint64 // attempts of requests after the first
	Replaced  uint64 // spans whose disks were chosen anew, as some had failed
	Rebuilt   uint64 // reads that needed parity
	Hedged    uint64 // reads whose disk was late, so that others were asked too
	BadBlocks uint64 // blocks found missing or with a wrong checksum
	BlocksPut uint64
	BytesPut  uint64 // of blocks, parity and padding included
	BytesGot  uint64 // of blocks
}

// Counters returns what this client has done since it was made.
func (c *Client) Counters() Counters {
	s := c.blocks.Stats()
	return Counters{
		Retries: c.rpc.Retries(), Replaced: c.replaced.Load(), Rebuilt: s.Reconstructed, Hedged: s.Hedged,
		BadBlocks: s.BadBlocks, BlocksPut: s.BlocksPut, BytesPut: s.BytesPut, BytesGot: s.BytesGot,
	}
}
