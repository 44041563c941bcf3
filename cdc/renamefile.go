package cdc

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// renameFile locks the old name, makes the new one, and ends the old one. For a moment the file has two names, but it
// always has one. See "rename" in doc.go.
func (s *steps) renameFile(op *wire.RenameFile) (*wire.CdcReply, bool) {
	if s.t.rec.OneStep {
		return s.renameFileInOneStep(op)
	}
	there, no, ok := s.lock(op.FromDir, op.From, op.Target)
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	target := there.GetTarget()
	if eggs.InodeID(target).IsDir() {
		no := refusal("cdc.RenameFile", eggs.CrossDir, op.FromDir, op.From,
			"a directory is moved by RenameDirectory")
		return s.unlock(op.FromDir, op.From, target, no)
	}
	made, no, ok := s.do(stageSecond, op.ToDir, movedEdge(op, there))
	switch {
	case !ok:
		return nil, false
	case no != nil:
		return s.unlock(op.FromDir, op.From, target, renameRefusal(op, no))
	}
	no, ok = s.unlockMoved(op.FromDir, op.From, target)
	seen := made.GetEdgeSeen()
	return &wire.CdcReply{
		Error: no, Id: target, Time: seen.GetTime(), Replaced: seen.GetReplaced(),
	}, ok
}

// movedEdge gives the new name to the target of the source's edge.
func movedEdge(op *wire.RenameFile, source *wire.EdgeSeen) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{
		Dir: op.ToDir, Name: op.To, Target: source.GetTarget(), ReplaceFile: !op.NoReplace,
		Usage: source.GetUsage(), FromBelow: op.FromBelow, ObjectLock: op.ObjectLock, Anchor: source.GetAnchor(),
		Presences: source.GetPresences(), Moves: source.GetMoves(),
	}}}
}

// renameRefusal is the answer when the new name is refused.
func renameRefusal(op *wire.RenameFile, no *wire.Error) *wire.Error {
	if eggs.Kind(no.GetKind()) == eggs.Exist && !op.NoReplace {
		// A file would have been replaced, so a directory has the name.
		return refusal("cdc.RenameFile", eggs.IsDir, op.ToDir, op.To, "")
	}
	return no
}
