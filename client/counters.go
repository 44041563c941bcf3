package client

import (
	"time"
)

// Counters are a client's totals, for metrics.
type Counters struct {
	Retries   uint64 // attempts of requests after the first
	Replaced  uint64 // spans that were relocated after a disk failed
	Rebuilt   uint64 // reads that needed parity
	Hedged    uint64 // reads that were hedged because a disk was slow
	BadBlocks uint64 // blocks found missing or with a wrong checksum
	BlocksPut uint64
	BytesPut  uint64 // of blocks, parity and padding included
	BytesGot  uint64 // of blocks

	LostChanges uint64 // that write-behind has acknowledged and could not commit, reported by Sync or not
	LostReads   uint64 // that could not be recorded as access times
}

// Counters returns the totals since the client was created.
func (c *Client) Counters() Counters {
	s := c.blocks.Stats()
	var lost uint64
	if b := c.writeBehind; b != nil {
		lost = b.failed.Load()
	}
	return Counters{
		Retries: c.rpc.Retries(), Replaced: c.replaced.Load(), Rebuilt: s.Reconstructed, Hedged: s.Hedged,
		BadBlocks: s.BadBlocks, BlocksPut: s.BlocksPut, BytesPut: s.BytesPut, BytesGot: s.BytesGot,
		LostChanges: lost, LostReads: c.readQueue.Lost(),
	}
}

// UploadIdle returns for how long none of the client's uploads has made progress.
func (c *Client) UploadIdle() time.Duration { return c.uploads.Idle() }
