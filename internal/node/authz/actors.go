package authz

import (
	"cmp"
	"context"
	"net"

	"eggsfs/internal/model/actor"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// IdentityOf returns the identity of the peer of a handler's context. That of the cluster key is zero.
func IdentityOf(ctx context.Context) auth.Identity {
	g, _ := wire.GuardOf(ctx).(guard)
	return g.who
}

// FromClient reports whether a handler's context belongs to a client, and not to a node.
func FromClient(ctx context.Context) bool {
	o := wire.OriginOf(ctx)
	return o != nil && (o.Hello.Node == 0 || wire.Guarded(ctx)) // a hello is only a claim
}

// ActorOf returns the actor of a request, for which FromClient must hold. Key and host are those of the connection. The
// rest is from claim or, if that is nil, from the hello.
func ActorOf(ctx context.Context, claim *wire.Actor) *wire.Actor {
	o := wire.OriginOf(ctx)
	claim = cmp.Or(claim, o.Hello.Actor)
	a := actor.FromWire(claim)
	if claim == nil {
		a.Program = o.Hello.Process.GetProgram()
	}
	a.Key, a.Host = uint64(IdentityOf(ctx).Key), o.Hello.Process.GetHost()
	if a.Host == "" && o.Addr != nil {
		a.Host, _, _ = net.SplitHostPort(o.Addr.String())
	}
	return a.Wire()
}

// NameSender sets the key and the actors of a request from the peer of a handler's context, whatever the request had.
// The steps of the coordinator keep the actor of their transaction.
func NameSender(ctx context.Context, req wire.Message) {
	switch r := req.(type) {
	case *wire.ShardRequest:
		for _, v := range r.Verbs {
			if r.Fence == nil && v != nil {
				setActor(ctx, &v.Actor, verbs.HasActor(v))
			}
		}
	case *wire.CdcRequest:
		if r.GetMakeSnapshot() != nil || r.GetRemoveSnapshot() != nil || r.GetHoldSnapshot() != nil {
			r.Key = uint64(IdentityOf(ctx).Key)
		}
		setActor(ctx, &r.Actor, verbs.OperationHasActor(r))
	}
}

func setActor(ctx context.Context, field **wire.Actor, needed bool) {
	switch {
	case needed && FromClient(ctx):
		*field = ActorOf(ctx, *field)
	case *field != nil:
		*field = nil
	}
}

// MaySee reports whether the peer of a handler's context may see an actor. The cluster key sees all, and another key
// those that have used it.
func MaySee(ctx context.Context, a *wire.Actor) bool {
	return !wire.Guarded(ctx) || a.GetKey() != 0 && a.GetKey() == uint64(IdentityOf(ctx).Key)
}

// HideActors replaces by tags the actors in an answer that the peer of a handler's context may not see. So undelete
// can still tell the work of two programs apart.
func HideActors(ctx context.Context, key *auth.Key, answer *wire.ShardAnswer) {
	for _, e := range answer.GetListSnapshots().GetEdges() {
		if e.Actor != nil && !MaySee(ctx, e.Actor) {
			text, _ := e.Actor.MarshalVT() // it has no field that can fail
			e.Actor, e.ActorTag = nil, key.Tag(text)
		}
	}
}
