package cdc

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// renameDirectory locks the old name, makes the new one, sets the directory's owner, and unlocks both names. Whether
// this makes a loop was checked when it began. See "rename of a directory" in doc.go.
func (s *steps) renameDirectory(op *wire.RenameDirectory) (*wire.CdcReply, bool) {
	old, no, ok := s.lock(op.FromDir, op.From, op.Target)
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	edge := &wire.CreateEdge{
		Dir: op.ToDir, Name: op.To, Target: op.Target, Lock: true, Usage: old.GetUsage(), FromBelow: op.FromBelow,
	}
	within := op.FromDir == op.ToDir
	if within { // both names change in one apply
		edge.From, edge.Lock, edge.FromBelow = op.From, false, true
	}
	made, no, ok := s.do(stageSecond, op.ToDir, &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: edge}})
	if there := made.GetEdgeSeen().GetTarget(); ok && no != nil && eggs.Kind(no.Kind) == eggs.Exist && !op.NoReplace {
		made, no, ok = s.replaceDirectory(edge, there)
	}
	switch {
	case !ok:
		return nil, false
	case no != nil:
		return s.unlock(op.FromDir, op.From, op.Target, no)
	}
	if !within {
		no, ok = s.finishMove(op)
	}
	seen := made.GetEdgeSeen()
	return &wire.CdcReply{Error: no, Id: op.Target, Time: seen.GetTime(), Replaced: seen.GetReplaced()}, ok
}

// finishMove sets the owner of a directory that has its new name, ends the old name and unlocks the new one.
func (s *steps) finishMove(op *wire.RenameDirectory) (*wire.Error, bool) {
	no, ok := s.must(stageOwner, op.Target, &wire.Verb{Verb: &wire.Verb_SetOwner{
		SetOwner: &wire.SetOwner{Dir: op.Target, From: op.FromDir, Owner: op.ToDir},
	}})
	if !ok || no != nil {
		return no, ok
	}
	if no, ok = s.unlockMoved(op.FromDir, op.From, op.Target); !ok || no != nil {
		return no, ok
	}
	return s.must(stageFree, op.ToDir, unlockEdge(op.ToDir, op.To, op.Target, false))
}

// replaceDirectory removes the directory that has the new name, if it is empty, and then creates the edge that was
// refused before. If it is refused itself, that name is unchanged. The quota is checked with the lock, because later
// there is no rollback.
func (s *steps) replaceDirectory(edge *wire.CreateEdge, there uint64) (*wire.Result, *wire.Error, bool) {
	if !eggs.InodeID(there).IsDir() { // a file, or one under construction
		return nil, refusal("cdc.RenameDirectory", eggs.NotDir, edge.Dir, edge.Name, ""), true
	}
	lock := &wire.LockEdge{Dir: edge.Dir, Name: edge.Name, Target: there}
	if !edge.FromBelow {
		lock.Enters = edge.Usage
	}
	old, no, ok := s.do(stageLockNew, edge.Dir, &wire.Verb{Verb: &wire.Verb_LockEdge{LockEdge: lock}})
	switch {
	case !ok:
		return nil, nil, false
	case no != nil && eggs.Kind(no.Kind) == eggs.NotExist: // another client removed it first
		return nil, refusal("cdc.RenameDirectory", eggs.Conflict, edge.Dir, edge.Name, "the name is free now"), true
	case no != nil: // such as Conflict: something else has the name now
		return nil, no, true
	}
	_, no, ok = s.do(stageEmpty, there, removeOwner(old.GetEdgeSeen(), nil))
	switch {
	case !ok:
		return nil, nil, false
	case no != nil:
		broken, ok := s.must(stageUnlockNew, edge.Dir, unlockEdge(edge.Dir, edge.Name, there, false))
		if broken != nil {
			no = broken
		}
		return nil, no, ok
	}
	return s.mustResult(stageReplace, edge.Dir, &wire.Verb{Verb: &wire.Verb_CreateEdge{
		CreateEdge: &wire.CreateEdge{
			Dir: edge.Dir, Name: edge.Name, Target: edge.Target, Lock: edge.Lock, Replaced: there, Usage: edge.Usage,
			From: edge.From,
		},
	}})
}
