package cdc

import (
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// nameActor passes the actor of the transaction to those verbs of a step that may end a name.
func (s *steps) nameActor(step []*wire.Verb) {
	for _, v := range step {
		if verbs.HasActor(v) {
			v.Actor = s.request().GetActor()
		}
	}
}
