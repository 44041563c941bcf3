package cdc

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// contain runs work of the leader. A panic stops this replica, since it may have left the engine's queues and batches
// half changed. The next leader's engine continues from the log.
func (c *CDC) contain(f func()) error {
	caught := c.bugs.Catch(f)
	if caught == nil {
		return nil
	}
	c.stop(caught)
	return &eggs.Error{Op: "cdc.Do", Kind: eggs.Indeterminate, Err: caught}
}

// spawn runs f in a goroutine that the engine waits for.
func (e *engine) spawn(f func()) { e.work.Go(func() { _ = e.c.contain(f) }) }

// Do runs one request and returns its reply, which may be a refusal. An error of kind NotLeader, Unavailable or Busy
// means that nothing was done, and Indeterminate that it may have been. The same request, sent again to the present
// leader, finds its transaction or its answer. Other errors are those of Reject.
func (c *CDC) Do(ctx context.Context, r *wire.CdcRequest) (reply *wire.CdcReply, err error) {
	if caught := c.contain(func() { reply, err = c.do(ctx, r) }); caught != nil {
		return nil, caught
	}
	return reply, err
}

// Query answers one query, linearizably. Only the leader can. Any replica's Machine has the facts too, as far as it has
// applied the log.
func (c *CDC) Query(ctx context.Context, q *wire.CdcQuery) (a *wire.CdcAnswer, err error) {
	if caught := c.bugs.Catch(func() { a, err = c.answer(ctx, q) }); caught != nil {
		return nil, caught
	}
	return a, err
}
