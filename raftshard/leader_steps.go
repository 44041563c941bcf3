package raftshard

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// stepLeaseWait is how long the steps of one request wait for holders of leases. A holder that lives answers within a
// millisecond. Steps that have to wait longer are asked for again, so that they don't hold up the others.
const stepLeaseWait = 5 * time.Millisecond

// withoutHolder returns a request as it is logged.
func withoutHolder(r *wire.ShardRequest) *wire.ShardRequest {
	if r.Holder == 0 {
		return r
	}
	return &wire.ShardRequest{
		Shard: r.Shard, Session: r.Session, Sequence: r.Sequence, Lowest: r.Lowest, Fence: r.Fence, Verbs: r.Verbs,
		Client: r.Client, Registrations: r.Registrations, Confinement: r.Confinement, MirrorToken: r.MirrorToken,
	}
}

// doSteps runs steps of the coordinator in one entry. One that would have to wait is answered Busy.
func (s *Shard) doSteps(ctx context.Context, leases *leaseTable, req *wire.ShardRequest) (*wire.ShardReply, error) {
	if err := leases.Ready(ctx, false); err != nil { // all of them have to wait
		return nil, waitError(err)
	}
	// A leader that was deposed meanwhile recalls nothing. In a simulation, this call also orders the requests that
	// have waited together, which would race for the numbers of their recalls.
	if _, _, err := s.group.Leadership(ctx); err != nil {
		return nil, err
	}
	for _, r := range req.Steps {
		if err := s.clearWay(ctx, leases, r); err != nil {
			return nil, err
		}
	}
	changes := make([]*leaseChange, len(req.Steps))
	for i, r := range req.Steps {
		changes[i] = s.beginChange(leases, r)
	}
	soon, cancel := context.WithTimeout(ctx, stepLeaseWait)
	defer cancel()
	reply := &wire.ShardReply{Steps: make([]*wire.ShardReply, len(req.Steps))}
	passed := &wire.ShardRequest{Shard: req.Shard}
	var at []int // of passed.Steps in req.Steps
	for i, r := range req.Steps {
		if err := changes[i].Wait(soon); err != nil {
			changes[i].End()
			reply.Steps[i] = &wire.ShardReply{Error: wire.ErrorOf(eggs.E("raftshard.Lease", eggs.Busy,
				"others are asked to give up their leases"))}
			continue
		}
		passed.Steps, at = append(passed.Steps, withoutHolder(r)), append(at, i)
	}
	if len(at) == 0 {
		return reply, nil
	}
	done, _, err := s.replicate(ctx, leases, passed)
	for n, i := range at {
		if err == nil && done.Error == nil {
			reply.Steps[i] = done.Steps[n]
		}
		changes[i].finish(err)
	}
	if err != nil {
		return nil, err
	}
	for _, i := range at {
		s.recallObstacles(ctx, leases, req.Steps[i], reply.Steps[i])
	}
	reply.Error, reply.Time = done.Error, done.Time
	return reply, nil
}
