package cdc

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// linkFile gives a complete file a name in a directory of another shard. See "link" in doc.go.
func (s *steps) linkFile(op *wire.LinkFile) (*wire.CdcReply, bool) {
	begin := &wire.BeginLink{File: op.File, Size: op.Size, Volume: s.t.rec.Volume}
	_, no, ok := s.do(stageFirst, op.File, &wire.Verb{Verb: &wire.Verb_BeginLink{BeginLink: begin}})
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
	if no, ok = s.must(stageLast, op.File, &wire.Verb{Verb: &wire.Verb_EndLink{EndLink: end}}); no == nil {
		no = refusal
	}
	linked := made.GetLinked()
	return &wire.CdcReply{Error: no, Id: op.File, Time: linked.GetTime(), Replaced: linked.GetReplaced()}, ok
}

func validateLink(op *wire.LinkFile) *wire.Error {
	if e := validateName("cdc.LinkFile", op.GetDir(), op.GetName()); e != nil {
		return e
	}
	if id := eggs.InodeID(op.File); !id.Valid() || id.Kind() != eggs.KindFile || len(op.Cookie) > 0 {
		return refusal("cdc.LinkFile", eggs.Invalid, op.Dir, op.Name, "it takes the id of a file, and no cookie")
	}
	return nil
}
