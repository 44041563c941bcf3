package cdc

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// resurrectDirectory locks the removed directory against the collector, makes its new edge, and sets its owner, which
// makes it live again. See "resurrect" in doc.go.
func (s *steps) resurrectDirectory(op *wire.ResurrectDirectory) (*wire.CdcReply, bool) {
	_, no, ok := s.do(stageFirst, op.Target, &wire.Verb{Verb: &wire.Verb_LockDirectory{
		LockDirectory: &wire.LockDirectory{Dir: op.Target, Volume: s.t.rec.Volume, Unforgotten: s.t.rec.Moves},
	}})
	if eggs.Kind(no.GetKind()) == eggs.NotExist && s.confinement() != nil { // as for a live one of another volume
		no = refusal("cdc.ResurrectDirectory", eggs.NotExist, op.Target, "", "")
	}
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	made, no, ok := s.do(stageSecond, op.Dir, &wire.Verb{Verb: &wire.Verb_CreateEdge{
		CreateEdge: &wire.CreateEdge{Dir: op.Dir, Name: op.Name, Target: op.Target, Lock: true},
	}})
	switch {
	case !ok:
		return nil, false
	case no != nil:
		broken, ok := s.must(stageUndo, op.Target, &wire.Verb{Verb: &wire.Verb_UnlockDirectory{
			UnlockDirectory: &wire.UnlockDirectory{Dir: op.Target},
		}})
		if broken != nil {
			no = broken
		}
		return &wire.CdcReply{Error: no}, ok
	}
	no, ok = s.must(stageOwner, op.Target, &wire.Verb{Verb: &wire.Verb_RestoreOwner{
		RestoreOwner: &wire.RestoreOwner{Dir: op.Target, Owner: op.Dir},
	}})
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	no, ok = s.must(stageFree, op.Dir, unlockEdge(op.Dir, op.Name, op.Target, false))
	return &wire.CdcReply{Error: no, Id: op.Target, Time: made.GetEdgeSeen().GetTime()}, ok
}
