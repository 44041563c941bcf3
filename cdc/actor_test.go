package cdc

import (
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestActorOfTransaction: the steps get the actor.
func TestActorOfTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shards := newRealShards(t)
		w := newWorld(t, shards)
		r := rmdir(root, "d", w.mkdir(root, "d"))
		r.Actor = &wire.Actor{Program: "rmdir"}
		w.do(r)
		w.quiesce()
		edges := shards.(*realShards).query(&wire.ShardQuery{
			Shard: uint32(eggs.Root.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{Dir: root, Actors: true}},
		}).GetListSnapshots().Edges
		if got := edges[0].Actor.GetProgram(); got != "rmdir" {
			t.Errorf("the program is %q", got)
		}
	})
}
