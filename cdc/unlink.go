package cdc

import "eggsfs/wire"

// hardUnlink removes an owned snapshot version whose file is in another shard, and gives the file to the collector. See
// "hard unlink" in doc.go.
func (s *steps) hardUnlink(op *wire.HardUnlink) (*wire.CdcReply, bool) {
	_, no, ok := s.do(stageFirst, op.Dir, &wire.Verb{Verb: &wire.Verb_RemoveEdge{
		RemoveEdge: &wire.RemoveEdge{
			Dir: op.Dir, Name: op.Name, Time: op.Time, Target: op.Target, Removed: op.Removed, Clearance: op.Clearance,
			LeaveMarker: op.LeaveMarker, Thinned: op.Thinned, Purged: op.Purged,
		},
	}})
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	return s.makeTransient(op.Target, op.Dir, op.Name)
}

// makeTransient gives a file whose owning edge was removed to the collector.
func (s *steps) makeTransient(file, dir uint64, name string) (*wire.CdcReply, bool) {
	no, ok := s.must(stageLast, file, &wire.Verb{Verb: &wire.Verb_MakeTransient{
		MakeTransient: &wire.MakeTransient{File: file, Dir: dir, Name: name},
	}})
	return &wire.CdcReply{Error: no, Id: file}, ok
}
