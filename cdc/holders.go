package cdc

import "eggsfs/wire"

// noteHolder remembers which holder of leases sent a request, and returns the request as it is logged. The steps carry
// the holder, so that its leases are not recalled for its own change. A later leader does not know it, and they are.
func (e *engine) noteHolder(r *wire.CdcRequest) *wire.CdcRequest {
	e.holders.Store(requestKey{r.Session, r.Sequence}, r.Holder)
	return &wire.CdcRequest{
		Session: r.Session, Sequence: r.Sequence, Lowest: r.Lowest, Op: r.Op, IfVersion: r.IfVersion,
		Client: r.Client, Registrations: r.Registrations, Confinement: r.Confinement,
		Key: r.Key, MirrorToken: r.MirrorToken, Actor: r.Actor,
	}
}

// holder returns the holder whose leases a stage does not recall, or 0. The sender of a first link does not know the
// anchor, so it cannot invalidate what it has cached of that between the steps.
func (s *steps) holder(stage uint32) uint64 {
	if stage == stageLast && s.request().GetAddLink().GetSource() != nil {
		return 0
	}
	return s.e.holder(s.t)
}

// holder returns the holder that sent a transaction's request, or 0.
func (e *engine) holder(t *transaction) uint64 {
	if isPreallocated(t.rec) {
		return 0
	}
	id, _ := e.holders.Load(t.request())
	holder, _ := id.(uint64)
	return holder
}
