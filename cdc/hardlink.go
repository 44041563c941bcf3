package cdc

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// anchorFile turns the name of a file of another shard into a link. See "anchor file" in doc.go.
func (s *steps) anchorFile(op *wire.AnchorFile) (*wire.CdcReply, bool) {
	begin := &wire.MakeStub{File: op.Target, Policies: op.Policies}
	return s.withStub(op.Target, begin, op.Dir, func(stub *wire.Stub) *wire.Verb {
		return &wire.Verb{Verb: &wire.Verb_Retarget{Retarget: &wire.Retarget{File: op, Stub: stub}}}
	})
}

// addLink gives the file of an anchor a name in another shard. See "add link" in doc.go.
func (s *steps) addLink(op *wire.AddLink) (*wire.CdcReply, bool) {
	begin := &wire.MakeStub{Anchor: op.Anchor, Source: op.Source}
	return s.withStub(cmp.Or(op.Anchor, op.Source.GetDir()), begin, op.Dir, func(stub *wire.Stub) *wire.Verb {
		return &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{
			Dir: op.Dir, Name: op.Name, Target: stub.GetId(), Anchor: stub.GetAnchor(),
			Usage: &wire.Usage{Bytes: stub.GetSize()},
		}}}
	})
}

// withStub creates a stub in the shard of the inode home, gives it a name in dir, and settles it.
func (s *steps) withStub(home uint64, begin *wire.MakeStub, dir uint64, name func(*wire.Stub) *wire.Verb) (
	*wire.CdcReply, bool,
) {
	begin.Volume = s.t.rec.Volume
	made, no, ok := s.do(stageFirst, home, &wire.Verb{Verb: &wire.Verb_MakeStub{MakeStub: begin}})
	if !ok || no != nil {
		return &wire.CdcReply{Error: no}, ok
	}
	stub := made.GetStub()
	edge, refusal, ok := s.do(stageSecond, dir, name(stub))
	if !ok {
		return nil, false
	}
	end := &wire.SettleStub{Stub: stub.GetId(), Anchor: stub.GetAnchor(), First: begin.File != 0}
	end.Refused = refusal != nil
	if s.t.rec.PlacesLink && len(s.newPlaces) == 1 {
		end.Place, s.newPlaces = s.newPlaces[0], nil
	}
	settled, no, ok := s.mustResult(stageLast, home, &wire.Verb{Verb: &wire.Verb_SettleStub{SettleStub: end}})
	if no = cmp.Or(no, refusal); no != nil {
		reply := &wire.CdcReply{Error: no}
		if begin.Source != nil {
			reply.Stub = &wire.Stub{Anchor: stub.GetAnchor()}
		}
		return reply, ok
	}
	if effect := settled.GetStub().GetEffect(); effect != nil {
		stub = &wire.Stub{Id: stub.Id, Anchor: stub.Anchor, Size: stub.Size, Effect: effect}
	}
	return &wire.CdcReply{Id: stub.GetId(), Stub: stub, Time: edge.GetEdgeSeen().GetTime()}, ok
}

func validateAnchorFile(op *wire.AnchorFile) *wire.Error {
	if e := validateName("cdc.AnchorFile", op.GetDir(), op.GetName()); e != nil {
		return e
	}
	if id := eggs.InodeID(op.Target); !id.Valid() || id.IsDir() {
		return refusal("cdc.AnchorFile", eggs.Invalid, op.Dir, op.Name, "it takes the id of a file or symlink")
	}
	return nil
}

func validateAddLink(op *wire.AddLink) *wire.Error {
	if e := validateName("cdc.AddLink", op.GetDir(), op.GetName()); e != nil {
		return e
	}
	if from := op.Source; from != nil {
		apart := eggs.InodeID(from.Dir).Shard() != eggs.InodeID(from.Target).Shard()
		if op.Anchor != 0 || apart || from.Dir == op.Dir {
			return refusal("cdc.AddLink", eggs.Invalid, op.Dir, op.Name,
				"a source has no anchor, and is in another directory that is in the shard of its file")
		}
		return validateAnchorFile(from)
	}
	if !eggs.InodeID(op.Anchor).IsAnchor() {
		return refusal("cdc.AddLink", eggs.Invalid, op.Dir, op.Name, "it takes the id of an anchor")
	}
	return nil
}
