// Package memcluster is a whole cluster in the memory of one test: real shards, a real coordinator and real wire
// connections, without raft and without disks.
//
//	w := memcluster.New(t, memcluster.Config{Nodes: 3, Disks: 2})
//	c := w.Client()             // a client that follows the cluster map, as a mount does
//	w.Lead(shard.Group(), 1)    // another node leads a shard
//	w.Elect(shard.Group(), 2)   // and one that knows only what is in the log
//	w.Lose(wire.MethodShard, 1) // the next request is done, and its answer lost
//	w.Disk(id).Fail(err)        // a disk answers with an error
//	hook.Wrap(c)                // a client whose calls a Hook counts, fails or delays
//
// Each group has one state, whichever node leads it: this is for tests of clients, not of replication. Blocks are kept
// in memory, and checked as a block service checks them.
package memcluster
