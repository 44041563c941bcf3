package gc_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// Each round met the same names first, and ignored those beyond its bound.
func TestRoundsBeyondTrackedNames(t *testing.T) {
	defer capacity.Minimize()()
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		top := memcluster.Mkdir(t, c, eggs.Root, "runs")
		for i := range 70 {
			memcluster.Put(t, c, memcluster.Mkdir(t, c, memcluster.Mkdir(t, c, top, fmt.Sprint(i)), "raw"), "f", 1)
		}
		remove(t, c, eggs.Root, "runs")
		collectAll(t, newCollector(c))
		w.NothingLeft(c)
	})
}

// visitCounter counts the listings of one directory's old versions.
type visitCounter struct {
	client.Operator
	dir    eggs.InodeID
	visits atomic.Int64
}

func (c *visitCounter) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if q.GetListSnapshots().GetDir() == uint64(c.dir) {
		c.visits.Add(1)
	}
	return c.Operator.Query(ctx, q)
}

// The removal of any snapshot had the directories of all volumes visited.
func TestRemovalRevisitsOneVolume(t *testing.T) {
	needs.Time(t)
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		var all []client.NamedSnapshot
		for _, name := range []string{"a", "b"} {
			volume := memcluster.MakeVolume(t, c, eggs.Root, name, memcluster.Policy(0, 0))
			memcluster.Put(t, c, volume, "f", 20_000)
			s, err := c.MakeSnapshot(bg, volume, "s", client.SnapshotOptions{})
			require.NoError(t, errors.Join(err, c.Unlink(bg, volume, "f", 0)))
			all = append(all, s)
		}
		other := &visitCounter{Operator: c, dir: all[1].Root}
		background(t, other, nil)
		time.Sleep(client.PolicyKeep + time.Second)
		blocks, visits := w.Blocks(), other.visits.Load()
		require.NoError(t, c.RemoveSnapshot(bg, all[0]))
		time.Sleep(client.PolicyKeep + time.Second)
		if more := other.visits.Load() - visits; w.Blocks() != blocks/2 || more > 0 || visits == 0 {
			t.Errorf("%d of %d blocks are left; the other volume has had %d+%d visits", w.Blocks(), blocks, visits, more)
		}
	})
}
