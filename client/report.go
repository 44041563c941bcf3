package client

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockio"
	"eggsfs/wire"
)

// Limits of reports of bad blocks. They are hints: the scrubber finds what is not reported.
const (
	reportAgain = 10 * time.Minute // before a block is reported again
	reportMost  = 10_000           // blocks remembered; then all are forgotten
	reportWait  = 5 * time.Second  // for an answer
	reportFlush = time.Second      // that Close waits for reports; one takes a millisecond
)

// badReports remembers which bad blocks were reported.
type badReports struct {
	mu       sync.Mutex
	reported map[uint64]time.Time // by block
	sending  int
	idle     chan struct{} // closed when sending is 0 again
}

// shouldReport reports whether a block is to be reported now, and notes that it is.
func (b *badReports) shouldReport(block uint64, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t, ok := b.reported[block]; ok && now.Sub(t) < reportAgain {
		return false
	}
	if b.reported == nil || len(b.reported) >= reportMost {
		b.reported = make(map[uint64]time.Time)
	}
	b.reported[block] = now
	return true
}

// begin notes that a report is being sent.
func (b *badReports) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sending++; b.sending == 1 {
		b.idle = make(chan struct{})
	}
}

// end notes that a report is over. If it failed, the next read that meets the block reports it again.
func (b *badReports) end(block uint64, failed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if failed {
		delete(b.reported, block)
	}
	if b.sending--; b.sending == 0 {
		close(b.idle)
	}
}

// flush waits for the reports that are being sent. A command that fails on a damaged file exits right after it.
func (b *badReports) flush() {
	b.mu.Lock()
	idle := b.idle
	b.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-time.After(reportFlush):
	}
}

// reportBad reports a block in the background.
func (c *Client) reportBad(file eggs.InodeID, s *blockio.Span, block int) {
	cert := s.Certs[block]
	if !c.reports.shouldReport(cert.Block, time.Now()) {
		return
	}
	c.reports.begin()
	started := c.spawn(func() {
		ctx, cancel := context.WithTimeout(c.ctx, reportWait)
		defer cancel()
		err := ReportBad(ctx, c, &wire.BadBlock{
			File: uint64(file), Offset: uint64(s.Offset), Disk: cert.Disk, Block: cert.Block,
		})
		if err != nil {
			c.log.Debug("a bad block could not be reported", "file", file, "err", err)
		}
		c.reports.end(cert.Block, err != nil)
	})
	if !started {
		c.reports.end(cert.Block, true)
	}
}

// ReportBad tells a file's shard of a block that is missing or corrupt. The shard's leader verifies the block, counts
// the file in the cluster's status, and repairs it.
func ReportBad(ctx context.Context, c Operator, b *wire.BadBlock) error {
	_, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(eggs.InodeID(b.File).Shard()),
		Query: &wire.ShardQuery_ReportBad{ReportBad: &wire.ReportBad{Blocks: []*wire.BadBlock{b}}},
	})
	return err
}
