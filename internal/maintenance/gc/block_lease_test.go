package gc_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestEndedBlockLease: the scratch file of an ended lease has blocks, so it must not join a batch of small files. The
// shard would refuse the batch, and its files would be destroyed one by one.
func TestEndedBlockLease(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")})
		c, shard := w.Client(), eggs.Root.Shard()
		reply, err := c.Shard(bg, shard, &wire.Verb{Verb: &wire.Verb_LeaseBlocks{
			LeaseBlocks: &wire.LeaseBlocks{Count: 3, D: 1, P: 2},
		}})
		require.NoError(t, err)
		g := newCollector(c)
		collectAll(t, g) // opens sessions
		_, err = c.Shard(bg, shard, &wire.Verb{Verb: &wire.Verb_EndBlockLease{
			EndBlockLease: &wire.EndBlockLease{Lease: reply.Results[0].GetBlocksLeased().Certificates[0].Block},
		}})
		require.NoError(t, err)
		before := w.Count(wire.MethodShard)
		r := collectAll(t, g)
		if n := w.Count(wire.MethodShard) - before; n != 2 || r.Files != 1 || r.Blocks != 9 {
			t.Errorf("%d commits, want 2 to condemn and to remove: %+v", n, r)
		}
	})
}
