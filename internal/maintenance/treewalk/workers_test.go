package treewalk_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// gauge counts concurrent calls, each of which takes a second.
type gauge struct {
	mu        sync.Mutex
	now, peak int
}

func (g *gauge) work() {
	g.add(1)
	time.Sleep(time.Second)
	g.add(-1)
}

func (g *gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.peak = max(g.peak, g.now)
}

// TestWorkersJoin: a task ends after its subtasks, and does not keep a worker from others while it waits for them.
func TestWorkersJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const chains, depth = 64, 20
		w := treewalk.NewWorkers(7)
		var load gauge
		var descend func(ctx context.Context, children, level int) error
		descend = func(ctx context.Context, children, level int) error {
			load.work()
			var done atomic.Int64
			err := w.Run(ctx, func(ctx context.Context, g *treewalk.Group) error {
				for range children {
					_ = g.Go(func() error {
						defer done.Add(1)
						return descend(ctx, min(1, depth-level-1), level+1)
					})
				}
				return nil
			})
			if int(done.Load()) != children {
				t.Errorf("Run returns after %d of %d tasks", done.Load(), children)
			}
			return err
		}
		start := time.Now()
		require.NoError(t, descend(t.Context(), chains, 0))
		if took := time.Since(start); took > chains*depth*time.Second/4 || load.peak > 16 {
			t.Errorf("%d steps take %v, up to %d at a time", chains*depth, took, load.peak)
		}
	})
}

// TestWorkersFail: the first error ends the other tasks, starts no more, and is the result.
func TestWorkersFail(t *testing.T) {
	err := treewalk.NewWorkers(1).Run(t.Context(), func(ctx context.Context, g *treewalk.Group) error {
		require.NoError(t, g.Go(func() error { <-ctx.Done(); return eggs.Canceled }))
		_ = g.Go(func() error { return eggs.IO })
		return g.Go(func() error { t.Error("a task starts after an error"); return nil })
	})
	if !errors.Is(err, eggs.IO) {
		t.Errorf("Run returns %v, want IO", err)
	}
}

// TestWalkerWorkers: workers visit what a serial walk visits, with snapshots and links, as many at a time as allowed.
func TestWalkerWorkers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")}
		_, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(time.Hour, 0))
		memcluster.Put(t, c, eggs.Root, "linked", 1)
		for i := range 12 {
			dir := memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint(i))
			memcluster.Put(t, c, memcluster.Mkdir(t, c, dir, "d"), "f", 1)
			_, err := c.Link(t.Context(), eggs.Root, "linked", dir, "link")
			require.NoError(t, err)
			if i%2 == 0 {
				memcluster.Empty(t, c, dir)
			}
		}
		walk := func(workers int) (visited []string) {
			var load gauge
			w := treewalk.Walker{Client: c, Snapshots: true, Workers: workers, Visit: func(e treewalk.Entry) error {
				load.work()
				load.mu.Lock()
				defer load.mu.Unlock()
				visited = append(visited, fmt.Sprint(e.Path, e.ID, e.Snapshot))
				return nil
			}}
			require.NoError(t, w.Below(t.Context(), eggs.Root, "/"))
			if load.peak != workers+1 {
				t.Errorf("%d workers and the caller visit %d entries at a time", workers, load.peak)
			}
			slices.Sort(visited)
			return visited
		}
		if want, got := walk(0), walk(7); !slices.Equal(got, want) {
			t.Errorf("workers visit %q, want %q", got, want)
		}
	})
}
