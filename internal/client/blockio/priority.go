package blockio

import (
	"context"

	"eggsfs/wire"
)

type priorityKey struct{}

// WithPriority returns a context whose puts, gets and checks have a priority. Unless that is CLIENT, they wait in their
// disk's queue for as long as ctx lasts. Such a wait is not a stall: it is not hedged, and no disk is avoided for it.
func WithPriority(ctx context.Context, p wire.BlockRequest_Priority) context.Context {
	return context.WithValue(ctx, priorityKey{}, p)
}

// PriorityOf returns the priority of a context, by default CLIENT.
func PriorityOf(ctx context.Context) wire.BlockRequest_Priority {
	p, _ := ctx.Value(priorityKey{}).(wire.BlockRequest_Priority)
	return p
}

// awaitAdmission waits until the disk's queue has admitted the request that was sent. It returns the reply if the
// request was refused instead.
func (b *blockConn) awaitAdmission() (refusal *wire.BlockReply, err error) {
	reply, err := b.reply(proofStall)
	if err != nil || reply.Admitted {
		return nil, err
	}
	return reply, nil
}
