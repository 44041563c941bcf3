package cdc

import "eggsfs/wire"

// Each transaction here sends the verbs of all its stages in one step, which the shard applies all or none. So a
// refusal needs no rollback. See "One step" in doc.go.

func (s *steps) mkdirInOneStep(op *wire.Mkdir) (*wire.CdcReply, bool) {
	id := s.t.rec.Id
	s.expected = true
	results, no, ok := s.doAll(stageFirst, op.Dir, createDirectory(id, op), directoryEdge(id, op))
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	return &wire.CdcReply{
		Id: id, Time: results[1].GetEdgeSeen().GetTime(), Delegated: results[0].GetRegistered().GetDelegated(),
	}, true
}

func (s *steps) rmdirInOneStep(op *wire.Rmdir) (*wire.CdcReply, bool) {
	_, no, ok := s.doAll(stageFirst, op.Dir,
		lockEdge(op.Dir, op.Name, op.Target),
		removeOwner(&wire.EdgeSeen{Target: op.Target}, op), // without a time: that of the locked edge
		unlockEdge(op.Dir, op.Name, op.Target, true))
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	return &wire.CdcReply{Id: op.Target, Time: s.time}, true
}

func (s *steps) renameFileInOneStep(op *wire.RenameFile) (*wire.CdcReply, bool) {
	results, no, ok := s.doAll(stageFirst, op.FromDir,
		lockEdge(op.FromDir, op.From, op.Target),
		movedEdge(op, nil), // without a target: that of the locked edge
		unlockEdge(op.FromDir, op.From, op.Target, true))
	if !ok || no != nil {
		return &wire.CdcReply{Error: renameRefusal(op, no)}, ok
	}
	made := results[1].GetEdgeSeen()
	return &wire.CdcReply{Id: made.GetTarget(), Time: made.GetTime(), Replaced: made.GetReplaced()}, true
}
