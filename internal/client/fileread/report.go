package fileread

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/lru"
	"eggsfs/wire"
)

// Limits of reports of bad blocks. They are hints: the scrubber finds what is not reported.
const (
	reportInterval = 10 * time.Minute // before a block is reported again
	maxReported    = 10_000           // blocks whose last report is remembered
	reportTimeout  = 5 * time.Second  // for the reply
	reportFlush    = time.Second      // that Close waits for reports; one takes a millisecond
)

// badReports remembers which bad blocks were reported.
type badReports struct {
	mu       sync.Mutex
	reported lru.Cache[uint64, time.Time] // by block
	sending  int
	idle     chan struct{} // closed when sending is 0 again
}

// shouldReport reports whether a block is to be reported now, and records the time.
func (b *badReports) shouldReport(block uint64, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t, ok := b.reported.Get(block); ok && now.Sub(t) < reportInterval {
		return false
	}
	b.reported.Add(block, now)
	return true
}

// begin records that a report is being sent.
func (b *badReports) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sending++; b.sending == 1 {
		b.idle = make(chan struct{})
	}
}

// end records the end of a report.
func (b *badReports) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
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

// ReportBad reports a block in the background.
func (c *Client) ReportBad(file eggs.InodeID, s *blockio.Span, block int) {
	cert := s.Certs[block]
	if !c.reports.shouldReport(cert.Block, time.Now()) {
		return
	}
	c.background(func(ctx context.Context) {
		err := c.cfg.ReportBad(ctx, &wire.BadBlock{
			File: uint64(file), Offset: uint64(s.Offset), Disk: cert.Disk, Block: cert.Block,
		})
		if err != nil {
			c.cfg.Logger.Debug("a bad block could not be reported", "file", file, "err", err)
			c.reports.reported.Remove(cert.Block) // the next read reports it again
		}
	})
}

// background runs a step of a report, unless the client is closed. FlushReports waits for it.
func (c *Client) background(step func(context.Context)) {
	c.reports.begin()
	started := c.rpc.Go(func() {
		defer c.reports.end()
		ctx, cancel := context.WithTimeout(c.rpc.Context(), reportTimeout)
		defer cancel()
		step(ctx)
	})
	if !started {
		c.reports.end()
	}
}
