package raftshard

import "eggsfs/wire"

// actor returns the SnapshotRecord.Actor of the names that the running verb ends.
func (a *apply) actor() []byte {
	if a.version() < wire.ActorVersion || a.verb >= len(a.req.Verbs) || a.req.Verbs[a.verb].GetActor() == nil {
		return nil
	}
	return encode(a.req.Verbs[a.verb].Actor)
}

// actor returns who has ended the edge, or nil if that is not known.
func (s *SnapshotRecord) actor() *wire.Actor {
	if len(s.Actor) == 0 {
		return nil
	}
	a := &wire.Actor{}
	if a.UnmarshalVT(s.Actor) != nil {
		return nil
	}
	return a
}
