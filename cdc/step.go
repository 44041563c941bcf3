package cdc

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// steps runs the steps of one transaction.
type steps struct {
	e *engine
	t *transaction
	// claimer is the mkdir for which a preallocated inode is created. The inode's own transaction has no request.
	claimer *wire.CdcRequest

	delegated bool  // mkdir: the new directory was delegated to the client
	expected  bool  // the next step was announced to its batcher
	time      int64 // the shard's time at the last verb of the latest step that succeeded

	endedLinks []*wire.EndedLink // of all steps that succeeded
	newPlaces  []*wire.Link      // likewise
}

// The stages of transactions. A step's number is stage<<8 | try, where try counts the refusals with Locked. The shard
// remembers each of them, so a replay gives up exactly when the first run did.
const (
	stageFirst  = 1 // create the inode, lock the source, remove the edge
	stageSecond = 2 // create the edge, remove the owner, make the file transient
	stageLast   = 3 // complete the transaction
	stageUndo   = 4 // undo the first stage
	stageOwner  = 5 // set a directory's owner
	stageFree   = 6 // unlock the new name

	// A directory that replaces another has these too.
	stageLockNew   = 7  // lock the new name
	stageEmpty     = 8  // remove the directory that has it
	stageReplace   = 9  // give the name to the directory that moves
	stageUnlockNew = 10 // undo stageLockNew
)

// do sends one verb to the shard of inode at until it is answered. It returns the result, or the refusal and, if the
// shard sent it, what the shard saw. ok is false when the leadership ended before, or the transaction is done already.
func (s *steps) do(stage uint32, at uint64, v *wire.Verb) (r *wire.Result, no *wire.Error, ok bool) {
	results, no, ok := s.doAll(stage, at, v)
	if len(results) == 1 {
		r = results[0]
	}
	return r, no, ok
}

// doAll is do for a step of several verbs. Unless it is refused, each has a result.
func (s *steps) doAll(stage uint32, at uint64, verbs ...*wire.Verb) (r []*wire.Result, no *wire.Error, ok bool) {
	s.nameActor(verbs)
	pause := minBackoff
	for try := range uint32(lockTries) {
		r, no, ok = s.step(stage<<8|try, at, verbs)
		if !ok || no == nil || eggs.Kind(no.Kind) != eggs.Locked {
			return r, no, ok
		}
		if !s.e.c.offline && !backoff.Sleep(s.e.ctx, pause) { // offline, nothing can release the lock meanwhile
			return nil, nil, false
		}
		pause = min(2*pause, maxLockBackoff)
	}
	if no.Text != "" { // it names a registered client, not a transaction: that ends with an eviction at the latest
		return nil, no, true
	}
	gaveUp := &wire.Error{
		Op: no.Op, Kind: uint32(eggs.Timeout), Inode: no.Inode, Name: no.Name,
		Text: "locked by another transaction for too long",
	}
	return nil, gaveUp, true
}

// step sends one numbered step repeatedly until there is an answer. A timeout, a lost connection or a shard
// without leader is not an answer.
func (s *steps) step(number uint32, at uint64, verbs []*wire.Verb) (r []*wire.Result, no *wire.Error, ok bool) {
	pause := minBackoff
	for tries := 1; ; tries++ {
		reply, err := s.send(number, at, verbs)
		switch {
		case s.e.ctx.Err() != nil:
			return nil, nil, false
		case err == nil && reply.GetError() == nil && len(reply.GetResults()) == len(verbs):
			s.time = reply.Time + int64(len(verbs)-1) // each verb takes the next nanosecond
			s.endedLinks = append(s.endedLinks, reply.EndedLinks...)
			s.newPlaces = append(s.newPlaces, reply.NewPlaces...)
			return reply.Results, nil, true
		case err == nil && isAnswer(reply.GetError()):
			return reply.Results, reply.Error, true
		case err == nil && eggs.Kind(reply.GetError().GetKind()) == eggs.Stale && s.e.c.machine.get(s.t.id) == nil:
			return nil, nil, false // an earlier engine's entry says that the transaction is done
		}
		if tries%16 == 0 {
			s.e.c.log.Warn("a step is not answered", "transaction", s.t.id, "step", number,
				"shard", eggs.InodeID(at).Shard(), "tries", tries, "error", err,
				"refusal", reply.GetError())
		}
		if !s.e.backoff(s.t.id, pause) {
			return nil, nil, false
		}
		pause = min(2*pause, maxBackoff)
		if eggs.Kind(reply.GetError().GetKind()) == eggs.Busy {
			pause = min(pause, maxLeaseBackoff)
		}
	}
}

// send makes one attempt, in a batch with other steps for that shard. The fence is recomputed each time, because the
// oldest unfinished transaction changes.
func (s *steps) send(number uint32, at uint64, verbs []*wire.Verb) (*wire.ShardReply, error) {
	oldest := s.t.id
	if first, ok := s.e.c.machine.oldest(); ok && first.id < oldest {
		oldest = first.id
	}
	expected := s.expected
	s.expected = false
	reply, err := s.e.shardSteps(at).submit(&wire.ShardRequest{
		Shard: uint32(eggs.InodeID(at).Shard()),
		Fence: &wire.Fence{Transaction: s.t.id, Step: number, Oldest: oldest},
		Verbs: verbs, Holder: s.holder(number >> 8), Confinement: s.confinement(),
		Client: s.request().GetClient(), Registrations: s.registrations(number>>8, at),
	}, expected, maxSteps, s.e.sendSteps)
	s.e.backoff(s.t.id, 0) // others got their answers in the same batch
	return reply, err
}

// shardSteps batches the steps for the shard of an inode.
func (e *engine) shardSteps(to uint64) *batcher[*wire.ShardRequest, *wire.ShardReply] {
	return &e.steps[eggs.InodeID(to).Shard()]
}

// expectSteps announces the steps that a mkdir will send.
func (e *engine) expectSteps(t *transaction) {
	if op, ok := t.rec.GetRequest().GetOp().(*wire.CdcRequest_Mkdir); ok {
		if t.rec.Spare == 0 && !t.rec.OneStep {
			e.shardSteps(t.rec.Id).expect()
		}
		e.shardSteps(op.Mkdir.Dir).expect()
	}
}

// sendSteps sends steps to their shard, several in one request.
func (e *engine) sendSteps(steps []*wire.ShardRequest) ([]*wire.ShardReply, error) {
	if err := context.Cause(e.ctx); err != nil {
		return nil, err // a deposed leader sends nothing, not even steps that waited for their batch
	}
	ctx, cancel := progress.WithTimeout(e.ctx, stepTimeout)
	defer cancel()
	r := steps[0]
	if len(steps) > 1 {
		r = &wire.ShardRequest{Shard: r.Shard, Steps: steps}
	}
	reply, err := e.c.shards.Do(ctx, r)
	switch {
	case err != nil:
		return nil, err
	case len(steps) == 1:
		return []*wire.ShardReply{reply}, nil
	case reply.Error != nil:
		return nil, reply.Error.AsError()
	case len(reply.Steps) != len(steps):
		return nil, eggs.E("cdc.Step", eggs.Indeterminate, "not every step was answered")
	}
	return reply.Steps, nil
}

// isAnswer reports whether a reply's error decides a step. Kinds that only say where or when to ask again do not decide
// it. Neither does Stale, which tells a deposed leader that it is one.
func isAnswer(e *wire.Error) bool {
	if e == nil {
		return false
	}
	switch eggs.Kind(e.Kind) {
	case eggs.NotExist, eggs.Exist, eggs.NotDir, eggs.IsDir, eggs.NotEmpty, eggs.NameTooLong,
		eggs.Invalid, eggs.ReadOnly, eggs.CrossDir, eggs.Loop, eggs.TooLarge, eggs.Permission,
		eggs.Conflict, eggs.Locked, eggs.Expired, eggs.Unsupported, eggs.Quota, eggs.Evicted:
		return true
	}
	return false
}

// must sends a step that no shard can refuse unless an invariant is broken, because earlier steps made sure of its
// conditions. A refusal is logged, and answered as Corrupt.
func (s *steps) must(stage uint32, at uint64, v *wire.Verb) (no *wire.Error, ok bool) {
	_, no, ok = s.mustResult(stage, at, v)
	return no, ok
}

// mustResult is must for a step whose result is needed.
func (s *steps) mustResult(stage uint32, at uint64, v *wire.Verb) (r *wire.Result, no *wire.Error, ok bool) {
	r, no, ok = s.do(stage, at, v)
	if !ok || no == nil {
		return r, nil, ok
	}
	s.e.c.log.Error("a shard refused a step that it can't refuse",
		"transaction", s.t.id, "stage", stage, "inode", eggs.InodeID(at), "refusal", no)
	return nil, &wire.Error{
		Op: no.Op, Kind: uint32(eggs.Corrupt), Inode: no.Inode, Name: no.Name,
		Text: "transaction broken: " + eggs.Kind(no.Kind).String() + " " + no.Text,
	}, true
}
