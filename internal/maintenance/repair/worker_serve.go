package repair

import (
	"context"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/bug"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Limits of the requests that wait in a worker for its rate or its memory. Beyond them it answers Busy.
const (
	maxWaiting = 256              // requests; each holds the record of one span
	maxWait    = 10 * time.Second // well within workerStall
)

// workerStall ends a request that makes no progress, so that its leader can try another node. It is longer than the
// timeouts of the steps, whose errors say more.
const workerStall = time.Minute

// Serve does what a shard's leader asks of this node: it gives a span new blocks. It reads the span itself, so a
// request that is repeated or outdated costs one query. The error, of Kind Busy, means that the work was not begun;
// all others are in the reply.
func (w *Worker) Serve(ctx context.Context, q *wire.ReplaceBlocks) (reply *wire.ReplaceBlocksReply, err error) {
	if caught := bug.Contain(ctx, func() error { reply, err = w.serve(ctx, q); return nil }); caught != nil {
		return &wire.ReplaceBlocksReply{Error: wire.ErrorOf(caught)}, nil
	}
	return reply, err
}

func (w *Worker) serve(ctx context.Context, q *wire.ReplaceBlocks) (*wire.ReplaceBlocksReply, error) {
	ctx, cancel := progress.WithTimeout(ctx, workerStall)
	defer cancel()
	s, r, release, err := w.admit(ctx, q)
	if eggs.KindOf(err) == eggs.Busy {
		return nil, err
	}
	if err != nil {
		return &wire.ReplaceBlocksReply{Error: wire.ErrorOf(err)}, nil
	}
	defer release()
	progress.Mark(ctx)
	out := w.work(ctx, s, r)
	return &wire.ReplaceBlocksReply{
		Error: wire.ErrorOf(out.err), Unreadable: out.unreadable, Bad: convert[uint32](out.bad),
	}, nil
}

// admit checks a request against its span, and waits for the rate and for memory, which release returns.
func (w *Worker) admit(ctx context.Context, q *wire.ReplaceBlocks) (
	s *client.BlockSpan, r replacement, release func(), err error,
) {
	const op = "repair.Serve"
	defer w.waiting.Add(-1)
	if w.waiting.Add(1) > maxWaiting {
		return nil, r, nil, eggs.E(op, eggs.Busy, "too many requests are waiting")
	}
	if r, err = parseReplacement(q); err != nil {
		return nil, r, nil, err
	}
	if s, err = reread(ctx, w.c, &client.BlockSpan{File: eggs.InodeID(q.File), Offset: int64(q.Offset)}); err != nil {
		return nil, r, nil, err
	}
	if s == nil || !slices.Equal(s.BlockIDs(), q.Old) {
		return nil, r, nil, eggs.E(op, eggs.Conflict, "the span has other blocks than the request names")
	}
	size, memory := r.cost(s)
	wait, ok := w.served.reserve(size, maxWait)
	if !ok {
		return nil, r, nil, eggs.E(op, eggs.Busy, "the node is at its repair rate")
	}
	if wait > 0 && !backoff.Sleep(ctx, wait) {
		return nil, r, nil, canceled(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	if release, err = w.reserveMemory(limited, memory); err != nil && ctx.Err() == nil {
		err = eggs.E(op, eggs.Busy, "the node's memory for repair is in use")
	}
	return s, r, release, err
}
