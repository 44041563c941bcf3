package cdc

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/inherit"
	"eggsfs/wire"
)

// linkFile gives a complete file a name in a directory of another shard. See "link" in doc.go.
func (s *steps) linkFile(op *wire.LinkFile) (*wire.CdcReply, bool) {
	if op.Base != nil && eggs.InodeID(op.Replaces).Valid() && !op.Archive {
		return s.linkSuccessor(op)
	}
	begin := &wire.BeginLink{File: op.File, Size: op.Size, Volume: s.t.rec.Volume}
	_, no, ok := s.do(stageFirst, op.File, beginLink(begin))
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	made, refusal, ok := s.do(stageSecond, op.Dir, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: op}})
	if !ok {
		return nil, false
	}
	end := &wire.EndLink{File: op.File, Dir: op.Dir}
	if refusal != nil {
		end.Refused, end.Name = true, op.Name
	}
	if no, ok = s.must(stageLast, op.File, endLink(end)); no == nil {
		no = refusal
	}
	linked := made.GetLinked()
	return &wire.CdcReply{Error: no, Id: op.File, Time: linked.GetTime(), Replaced: linked.GetReplaced()}, ok
}

// The stages of linkSuccessor.
const (
	stageSeal = iota + stageFirst
	stageBeginLink
	stageLink
	stageUnseal
	stageEndLink
)

// linkSuccessor is linkFile for a file that inherits the attributes of the version that it replaces.
func (s *steps) linkSuccessor(op *wire.LinkFile) (*wire.CdcReply, bool) {
	seal := &wire.BeginLink{File: op.Replaces, Volume: s.t.rec.Volume, Successor: op.File}
	sealed, no, ok := s.do(stageSeal, op.Replaces, beginLink(seal))
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	own, refusal, ok := s.do(stageBeginLink, op.File, beginLink(&wire.BeginLink{
		File: op.File, Size: op.Size, Volume: s.t.rec.Volume,
		Inherit: &wire.Inheritance{Base: op.Base, Replaced: sealed.GetFileAttrs()},
	}))
	begun := ok && refusal == nil
	var made *wire.Result
	if begun {
		made, refusal, ok = s.do(stageLink, op.Dir, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: op}})
	}
	if !ok {
		return nil, false
	}
	unseal := &wire.EndLink{File: op.Replaces, Refused: refusal != nil, Successor: op.File}
	unsealed, _, ok := s.mustResult(stageUnseal, op.Replaces, endLink(unseal))
	if !ok || !begun {
		return &wire.CdcReply{Error: refusal}, ok
	}
	end := &wire.EndLink{File: op.File, Dir: op.Dir}
	switch was, now := sealed.GetFileAttrs(), unsealed.GetFileAttrs(); {
	case refusal != nil:
		end.Refused, end.Name, end.Restore = true, op.Name, own.GetFileAttrs()
	case now != nil && !inherit.HeritableOf(was).Equal(inherit.HeritableOf(now)): // released clients pass a seal
		end.Inherit = &wire.Inheritance{Base: was, Replaced: now}
	}
	if no, ok = s.must(stageEndLink, op.File, endLink(end)); no == nil {
		no = refusal
	}
	linked := made.GetLinked()
	return &wire.CdcReply{Error: no, Id: op.File, Time: linked.GetTime(), Replaced: linked.GetReplaced()}, ok
}

func beginLink(v *wire.BeginLink) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_BeginLink{BeginLink: v}}
}
func endLink(v *wire.EndLink) *wire.Verb { return &wire.Verb{Verb: &wire.Verb_EndLink{EndLink: v}} }

func validateLink(op *wire.LinkFile) *wire.Error {
	if e := validateName("cdc.LinkFile", op.GetDir(), op.GetName()); e != nil {
		return e
	}
	if id := eggs.InodeID(op.File); !id.Valid() || id.Kind() != eggs.KindFile || len(op.Cookie) > 0 {
		return refusal("cdc.LinkFile", eggs.Invalid, op.Dir, op.Name, "it takes the id of a file, and no cookie")
	}
	return nil
}
