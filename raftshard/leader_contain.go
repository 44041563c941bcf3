package raftshard

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A panic in code that only reads the state fails its request. Any other stops this replica, since the leases or other
// memory of the leader may be wrong afterwards.

const leasePackage = "eggsfs/internal/model/lease"

// stopOnPanic runs code that changes the leader's memory.
func (s *Shard) stopOnPanic(f func()) *bug.Error {
	caught := s.bugs.Catch(f)
	if caught != nil {
		s.stop(caught)
	}
	return caught
}

// failOnPanic runs code that reads the state, and may consult the leases.
func (s *Shard) failOnPanic(f func()) *bug.Error {
	caught := s.bugs.Catch(f)
	if caught != nil && caught.Within(leasePackage) {
		s.stop(caught)
	}
	return caught
}

// readLocal returns what f finds in the state that this replica has applied. After a panic it returns the zero value,
// so it suits only callers who take that for "unknown".
func readLocal[T any](s *Shard, f func(statestore.Reader) T) (found T) {
	view := s.group.Local()
	defer view.Close()
	s.failOnPanic(func() { found = f(view) })
	return found
}

// Do runs a request. An error, such as NotLeader or Indeterminate, means that this node does not know the outcome or
// did nothing. A refusal of the verbs is in the reply.
func (s *Shard) Do(ctx context.Context, req *wire.ShardRequest) (reply *wire.ShardReply, err error) {
	if caught := s.stopOnPanic(func() { reply, err = s.do(ctx, req) }); caught != nil {
		return nil, &eggs.Error{Op: "raftshard.Do", Kind: eggs.Indeterminate, Err: caught}
	}
	return reply, err
}

// Query answers from the present state, linearizably. An error, such as NotLeader, means that this node can't answer. A
// refusal is in the answer.
func (s *Shard) Query(ctx context.Context, q *wire.ShardQuery) (a *wire.ShardAnswer, err error) {
	if caught := s.failOnPanic(func() { a, err = s.query(ctx, q) }); caught != nil {
		return nil, caught
	}
	return a, err
}
