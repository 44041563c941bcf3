package cdc

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// checkRegistrations refuses a request that relies on a registration which none of its steps would check.
func checkRegistrations(r *wire.CdcRequest) *wire.Error {
	for _, id := range r.Registrations {
		changed := func(t resource) bool { return t.name != "" && t.dir == id.GetDir() }
		if !slices.ContainsFunc(resources(r, 0), changed) {
			return refusal("cdc.Do", eggs.Invalid, id.GetDir(), "",
				"the registration is not in a directory whose names the operation changes")
		}
	}
	return nil
}

// request returns the client's request that the steps serve, or nil.
func (s *steps) request() *wire.CdcRequest {
	if s.claimer != nil {
		return s.claimer
	}
	return s.t.rec.GetRequest()
}

// registrations returns those that a step in a directory relies on. Only steps before the commit point check any: the
// later ones, and those of a rollback, must not be refused.
func (s *steps) registrations(stage uint32, dir uint64) (all []*wire.RegistrationId) {
	if s.t.rec.OneStep { // it is in all their directories
		return s.request().GetRegistrations()
	}
	if stage != stageFirst && stage != stageSecond && stage != stageLockNew {
		return nil
	}
	for _, id := range s.request().GetRegistrations() {
		if id.Dir == dir {
			all = append(all, id)
		}
	}
	return all
}
