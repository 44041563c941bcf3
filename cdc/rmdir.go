package cdc

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// rmdir locks the edge, removes the directory's owner if the directory is empty, and ends the edge. See "rmdir" in
// doc.go.
func (s *steps) rmdir(op *wire.Rmdir) (*wire.CdcReply, bool) {
	if s.t.rec.OneStep {
		return s.rmdirInOneStep(op)
	}
	seen, no, ok := s.lock(op.Dir, op.Name, op.Target)
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	target := seen.GetTarget()
	if !eggs.InodeID(target).IsDir() {
		no := refusal("cdc.Rmdir", eggs.NotDir, op.Dir, op.Name, "")
		return s.unlock(op.Dir, op.Name, target, no)
	}
	_, no, ok = s.do(stageSecond, target, removeOwner(seen, op))
	switch {
	case !ok:
		return nil, false
	case no != nil:
		return s.unlock(op.Dir, op.Name, target, no)
	}
	no, ok = s.unlockMoved(op.Dir, op.Name, target)
	return &wire.CdcReply{Error: no, Id: target, Time: s.time}, ok
}

// removeOwner removes the directory that a locked edge points to. The directory remembers that edge. op is nil for
// a rename.
func removeOwner(e *wire.EdgeSeen, op *wire.Rmdir) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_RemoveOwner{
		RemoveOwner: &wire.RemoveOwner{
			Dir: e.GetTarget(), Time: e.GetTime(), Plain: op.GetPlain(), Volume: op.GetVolume(),
		},
	}}
}

// lock locks an edge for this transaction. It returns what the edge points to, and the usage of that.
func (s *steps) lock(dir uint64, name string, target uint64) (*wire.EdgeSeen, *wire.Error, bool) {
	r, no, ok := s.do(stageFirst, dir, lockEdge(dir, name, target))
	return r.GetEdgeSeen(), no, ok
}

func lockEdge(dir uint64, name string, target uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_LockEdge{LockEdge: &wire.LockEdge{Dir: dir, Name: name, Target: target}}}
}

// unlock unlocks an edge, which stays as it was, and answers the refusal that caused the rollback.
func (s *steps) unlock(
	dir uint64, name string, target uint64, why *wire.Error,
) (*wire.CdcReply, bool) {
	broken, ok := s.must(stageUndo, dir, unlockEdge(dir, name, target, false))
	if broken != nil {
		why = broken
	}
	return &wire.CdcReply{Error: why}, ok
}

// unlockMoved ends a locked edge whose target has another name now, or is removed.
func (s *steps) unlockMoved(dir uint64, name string, target uint64) (*wire.Error, bool) {
	return s.must(stageLast, dir, unlockEdge(dir, name, target, true))
}

func unlockEdge(dir uint64, name string, target uint64, moved bool) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_UnlockEdge{
		UnlockEdge: &wire.UnlockEdge{Dir: dir, Name: name, Target: target, Moved: moved},
	}}
}
