package raftshard

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Reject fails with cause in place of running a request, unless it is the retry of one that was applied: that gets its
// original reply. The rejection is an error and not a reply, because the session does not record it, and an earlier
// attempt may still be on its way.
func (s *Shard) Reject(ctx context.Context, req *wire.ShardRequest, cause error) (*wire.ShardReply, error) {
	view, err := s.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	var applied bool
	caught := s.failOnPanic(func() {
		_, applied = sessions.Of(req.Confinement.GetVolume()).Lookup(view, req.Session, req.Sequence)
	})
	view.Close()
	if caught != nil {
		return nil, &eggs.Error{Op: "raftshard.Reject", Kind: eggs.Indeterminate, Err: caught}
	}
	if !applied {
		return nil, cause
	}
	return s.Do(ctx, req)
}
