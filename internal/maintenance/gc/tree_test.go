package gc_test

import (
	"context"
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

// slowHistories has each listing of old versions take a second.
type slowHistories struct {
	client.Operator
	listings atomic.Int64
}

func (c *slowHistories) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if q.GetListSnapshots() != nil {
		c.listings.Add(1)
		time.Sleep(time.Second)
	}
	return c.Operator.Query(ctx, q)
}

// TestTreeInParallel: one call visits current and removed directories several at a time, and still frees all of them,
// also a file that has links in each. The files exceed a page, so some are destroyed during the visits.
func TestTreeInParallel(t *testing.T) {
	needs.Time(t)
	t.Run("tracked", func(t *testing.T) { collectWideTree(t, 5) })
	defer capacity.Minimize()()
	t.Run("by descents", func(t *testing.T) { collectWideTree(t, 1) })
}

func collectWideTree(t *testing.T, speedup int) {
	const dirs, files = 40, 26
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		top := memcluster.Mkdir(t, c, eggs.Root, "top")
		memcluster.Put(t, c, top, "linked", 20_000)
		var current []eggs.InodeID
		for i := range dirs {
			current = append(current, memcluster.Mkdir(t, c, top, fmt.Sprint(i)))
			removed := memcluster.Mkdir(t, c, current[i], "removed")
			for n := range files {
				memcluster.Put(t, c, removed, fmt.Sprint(n), 1)
			}
			_, err := c.Link(bg, top, "linked", removed, "link")
			require.NoError(t, err)
		}
		for _, dir := range current {
			memcluster.Empty(t, c, dir)
		}
		require.NoError(t, c.Unlink(bg, top, "linked", 0))
		slow, start := &slowHistories{Operator: c}, time.Now()
		r, err := newCollector(slow).CollectDir(bg, top)
		require.NoError(t, err)
		took, serial := time.Since(start), time.Duration(slow.listings.Load())*time.Second
		freed := r.Directories == dirs && r.Files >= dirs*files && w.Blocks() == 0
		if !freed || took > serial/time.Duration(speedup) {
			t.Errorf("%v, in %v of %v; %d blocks are left", r, took, serial, w.Blocks())
		}
		remove(t, c, eggs.Root, "top")
		collectAll(t, newCollector(c))
		w.NothingLeft(c)
	})
}
