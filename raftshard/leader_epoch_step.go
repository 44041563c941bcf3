package raftshard

import (
	"context"
	"fmt"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxEpochHold bounds how long changes wait for the end of an epoch's start. Clients wait much longer for an answer.
const maxEpochHold = 5 * time.Second

// doEpochStep answers an EpochStep of the coordinator.
func (s *Shard) doEpochStep(ctx context.Context, t *leaseTable, req *wire.ShardRequest) (*wire.ShardReply, error) {
	const op = "raftshard.EpochStep"
	if err := checkEpochRequest(req); err != nil {
		return &wire.ShardReply{Error: wire.ErrorOf(err)}, nil
	}
	switch v := req.Epoch; v.Kind {
	case wire.EpochStep_FLUSH:
		if err := s.FlushHolders(ctx); err != nil {
			return nil, err
		}
		if v.Volume != 0 {
			return s.reportUnflushed(ctx, t, v.Volume)
		}
		_, err := s.readEpochs(ctx) // it shows that the shard is available, before others are made to wait for it
		return &wire.ShardReply{}, err
	case wire.EpochStep_START:
		s.writes.Close(min(time.Duration(v.HoldNs), maxEpochHold))
		if !s.writes.Drain(ctx) {
			return &wire.ShardReply{Error: wire.ErrorOf(eggs.E(op, eggs.Timeout, fmt.Sprintf(
				"the changes in progress in shard %d did not finish", s.id)))}, nil
		}
	case wire.EpochStep_CONFIRM:
		defer s.writes.Open()
		return s.confirmEpoch(ctx, v.Epoch)
	case wire.EpochStep_UNPIN:
		if e, err := s.readEpochs(ctx); err != nil || !e.needsUnpin(v) {
			return &wire.ShardReply{}, err
		}
	}
	reply, _, err := s.propose(ctx, t, req)
	return reply, err
}

// confirmEpoch checks that the state is still that at the start of an epoch. It does not rely on the hold, which may
// have expired, or belonged to an earlier leader.
func (s *Shard) confirmEpoch(ctx context.Context, epoch uint64) (*wire.ShardReply, error) {
	e, err := s.readEpochs(ctx)
	if err != nil {
		return nil, err
	}
	if start, pinned := e.start(epoch); !pinned || s.machine.changed.Load() > start {
		return &wire.ShardReply{Error: wire.ErrorOf(eggs.E("raftshard.ConfirmEpoch", eggs.Conflict, fmt.Sprintf(
			"shard %d has changed while epoch %d started in the others", s.id, epoch)))}, nil
	}
	return &wire.ShardReply{}, nil
}

// readEpochs reads the epochs linearizably.
func (s *Shard) readEpochs(ctx context.Context) (*EpochsRecord, error) {
	view, err := s.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	return readEpochs(view), nil
}
