package cdc

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// validateMkdir also makes sure that the shard accepts the new inode's attributes: that step must not be refused.
func validateMkdir(op *wire.Mkdir) *wire.Error {
	const verb = "cdc.Mkdir"
	for _, x := range op.GetXattrs() {
		if !acl.IsName(x.GetName()) {
			return refusal(verb, eggs.Invalid, op.Dir, op.Name, "a new directory can have only ACLs as attributes")
		}
		if _, err := acl.Parse(x.Value); err != nil {
			return refusal(verb, eggs.KindOf(err), op.Dir, op.Name, x.Name+" is malformed or has too many entries")
		}
	}
	return validateName(verb, op.GetDir(), op.GetName())
}

// mkdir creates the inode, and then the edge, which makes the directory exist. If the edge is refused, it removes the
// inode. See "mkdir" in doc.go.
func (s *steps) mkdir(op *wire.Mkdir) (*wire.CdcReply, bool) {
	if s.t.rec.OneStep {
		return s.mkdirInOneStep(op)
	}
	id := s.t.rec.Id
	no, ok := s.createMkdirInode(op)
	if !ok || no != nil {
		s.e.shardSteps(op.Dir).unexpect()
		return &wire.CdcReply{Error: no}, ok
	}
	s.expected = true
	made, no, ok := s.do(stageSecond, op.Dir, directoryEdge(id, op))
	switch {
	case !ok:
		return nil, false
	case no == nil:
		return &wire.CdcReply{Id: id, Time: made.GetEdgeSeen().GetTime(), Delegated: s.delegated}, true
	}
	broken, ok := s.uncreateInode(id)
	if broken != nil {
		no = broken
	}
	return &wire.CdcReply{Error: no}, ok
}

func (s *steps) createInode(id uint64, op *wire.Mkdir) (no *wire.Error, ok bool) {
	do := s.mustResult
	if op.NewVolume != nil { // the shard checks its policies
		do = s.do
	}
	made, no, ok := do(stageFirst, id, createDirectory(id, op))
	s.delegated = made.GetRegistered().GetDelegated()
	return no, ok
}

func createDirectory(id uint64, op *wire.Mkdir) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CreateDirectory{CreateDirectory: &wire.CreateDirectory{
		Id: id, Owner: op.Dir, Mode: op.Mode, Uid: op.Uid, Gid: op.Gid, Delegate: op.Delegate,
		Volume: volumeOfNew(id, op), Policies: op.NewVolume, Xattrs: op.Xattrs,
	}}}
}

func directoryEdge(id uint64, op *wire.Mkdir) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{Dir: op.Dir, Name: op.Name, Target: id}}}
}

func (s *steps) uncreateInode(id uint64) (no *wire.Error, ok bool) {
	return s.must(stageUndo, id, &wire.Verb{Verb: &wire.Verb_UncreateDirectory{
		UncreateDirectory: &wire.UncreateDirectory{Id: id},
	}})
}
