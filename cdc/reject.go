package cdc

import (
	"context"

	"eggsfs/wire"
)

// Reject fails with cause in place of running a request, unless it is the retry of one that has begun: that gets its
// original reply. The rejection is an error and not a reply, because the session does not record it, and an earlier
// attempt may still be on its way.
func (c *CDC) Reject(ctx context.Context, r *wire.CdcRequest, cause error) (*wire.CdcReply, error) {
	e, err := c.leading(ctx)
	if err != nil {
		return nil, err
	}
	if t := c.findOwn(r); t != nil {
		return t.wait(ctx, e)
	}
	view, err := c.group.Read(ctx) // after find, so it has the answer of a transaction that has just ended
	if err != nil {
		return nil, err
	}
	defer view.Close()
	answer, ok := sessions.Of(r.Confinement.GetVolume()).Lookup(view, r.Session, r.Sequence)
	if !ok {
		return nil, cause
	}
	reply := &wire.CdcReply{}
	decode(answer, reply)
	return reply, nil
}
