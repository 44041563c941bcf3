package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/progress"
)

// followEvery is how often a call that waits for pending operations looks at their progress. Most waits end sooner.
const followEvery = 250 * time.Millisecond

// limit is Client.limit for a call that waits for pending operations.
func (b *writeBehind) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := b.c.limit(ctx)
	follow := time.AfterFunc(followEvery, func() { b.follow(ctx, b.affecting(nil)) })
	return ctx, func() {
		follow.Stop()
		cancel()
	}
}

// follow counts it as progress of ctx when some operations are uploaded or end. Later operations don't count, or a busy
// client would wait for ever for a shard that is down.
func (b *writeBehind) follow(ctx context.Context, ops []*pendingOp) {
	uploading := func(op *pendingOp) bool { return op.upload != nil && !isClosed(op.upload.Ended()) }
	for len(ops) > 0 {
		if !backoff.Sleep(ctx, followEvery) {
			return
		}
		before := len(ops)
		ops = slices.DeleteFunc(ops, func(op *pendingOp) bool { return isClosed(op.done) })
		if len(ops) < before || b.stored.Idle() <= followEvery && slices.ContainsFunc(ops, uploading) {
			progress.Mark(ctx)
		}
	}
}

// inlineIsFull reports whether the pending inline content is as much as the link carries in time. If so, it is sent.
func (b *writeBehind) inlineIsFull() bool {
	b.mu.Lock()
	full := b.inline.Full()
	b.mu.Unlock()
	if full {
		b.hurry()
	}
	return full
}

// OnLoss sets the function that is told of each change that write-behind loses, before a Sync reports that. It
// must not block.
func (c *Client) OnLoss(tell func(backlog.Loss)) {
	if b := c.writeBehind; b != nil {
		b.onLoss.Store(&tell)
	}
}
