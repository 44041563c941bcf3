package cdc

import (
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestActorOfTransaction: the steps get the actor, which is logged only once all members would store it alike.
func TestActorOfTransaction(t *testing.T) {
	for protocol, want := range map[uint32]string{wire.ActorVersion - 1: "", wire.ActorVersion: "rmdir"} {
		synctest.Test(t, func(t *testing.T) {
			shards := newRealShards(t)
			w := newWorldAt(t, shards, protocol)
			r := rmdir(root, "d", w.mkdir(root, "d"))
			r.Actor = &wire.Actor{Program: "rmdir"}
			w.do(r)
			w.quiesce()
			edges := shards.(*realShards).query(&wire.ShardQuery{
				Shard: uint32(eggs.Root.Shard()),
				Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{Dir: root, Actors: true}},
			}).GetListSnapshots().Edges
			if got := edges[0].Actor.GetProgram(); got != want {
				t.Errorf("protocol %d: the program is %q, want %q", protocol, got, want)
			}
		})
	}
}
