package cdc

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// maxPause bounds a pause of transactions, because the caller may be gone. A client waits longer than that for an
// answer.
const maxPause = 2 * time.Second

// admit waits while transactions are paused, if the request uses a transaction's number. The caller must call leave
// once the request is logged.
func (c *CDC) admit(ctx context.Context, r *wire.CdcRequest) (leave func(), err error) {
	if !isTransaction(r) && r.GetRemoveSnapshot() == nil && r.GetPutMirror() == nil {
		return func() {}, nil
	}
	if err = c.pause.Enter(ctx); err == nil {
		c.pause.Leave()
		err = c.epochPause.Enter(ctx)
	}
	if err != nil {
		return nil, &eggs.Error{Op: "cdc.Do", Kind: eggs.Unavailable, Err: err}
	}
	return c.epochPause.Leave, nil
}

// awaitTransactions waits up to d until no transaction is unfinished, while they are paused.
func (e *engine) awaitTransactions(ctx context.Context, d time.Duration) {
	for end := time.Now().Add(d); e.c.machine.unfinished() > 0 && time.Now().Before(end); {
		notify(e.wakeLog)
		if notify(e.batchReady); !backoff.Sleep(ctx, minBackoff) {
			return
		}
	}
}

// PauseTransactions keeps transactions from beginning for a while, and returns when none is unfinished or that time
// is over. Without a time it ends a pause. The answer comes from the log. So two answers prove what wire.Quiet says,
// even if another leader had the pause or it ended too soon.
func (c *CDC) PauseTransactions(ctx context.Context, q *wire.Quiet) (*wire.Quieted, error) {
	e, err := c.leading(ctx)
	if err != nil {
		return nil, err
	}
	if d := min(time.Duration(q.HoldNs), maxPause); d > 0 {
		c.pause.Close(d)
		e.awaitTransactions(ctx, d)
	} else {
		defer c.pause.Open()
	}
	view, err := c.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	out := &wire.Quieted{NextTransaction: loadState(view).NextTransaction}
	each(view, prefixTransaction, func(_, _ []byte) { out.Unfinished++ })
	return out, nil
}
