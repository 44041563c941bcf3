package repair_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// unreachable fails to recover blocks while down is set.
type unreachable struct {
	blocks.Operator
	down *atomic.Bool
}

func (u unreachable) RecoverBlocks(ctx context.Context, s *client.BlockSpan, at []int) (*blocks.Recovered, error) {
	if u.down.Load() {
		return nil, eggs.E("test", eggs.Unavailable, "planted")
	}
	return u.Operator.RecoverBlocks(ctx, s, at)
}

// oneShard leads a single shard, and counts how often a scheduler asks for its reports, which each round does.
type oneShard struct {
	repair.AllShards
	id    eggs.ShardID
	asked *atomic.Int64
}

func (s oneShard) Leads(id eggs.ShardID) bool { return id == s.id }

func (s oneShard) TakeBad(id eggs.ShardID) []*wire.BadBlock {
	if id == s.id {
		s.asked.Add(1)
	}
	return nil
}

// TestEventAfterFailedRebuild: the last event about a rebuild that had finished was "could not be rebuilt". The event
// that ends the warning must not come while the failed file only pauses, and must come once.
func TestEventAfterFailedRebuild(t *testing.T) {
	w, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "f", 64<<10)
	disk := eggs.DiskID(spansOf(t, c, id)[0].Blocks[0].Disk)
	var facts atomic.Pointer[wire.Facts]
	setDisk := func(state string) {
		w.SetDisk(bg, c, disk, state)
		changed, err := clusterfacts.Fetch(bg, c)
		require.NoError(t, err)
		facts.Store(changed)
	}
	setDisk("draining")
	var mu sync.Mutex
	var levels []string
	sent := func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(levels)
	}
	var down atomic.Bool
	var asked atomic.Int64
	down.Store(true)
	shard := oneShard{id: id.Shard(), asked: &asked}
	m := newLocal(unreachable{blocks.New(c), &down}, shard, repair.SchedulerConfig{
		Facts: facts.Load, Interval: 5 * time.Millisecond, Held: func() bool { return true },
		Event: func(level, _ string) {
			mu.Lock()
			defer mu.Unlock()
			levels = append(levels, level)
		},
	})
	expect := func(want ...string) {
		t.Helper()
		wait.Until(t, "the events are sent", func() bool { return len(sent()) >= len(want) })
		later := asked.Load() + 20
		wait.Until(t, "further rounds have run", func() bool { return asked.Load() > later })
		if got := sent(); !slices.Equal(got, want) {
			t.Fatalf("the events have the levels %q, want %q", got, want)
		}
	}
	background(t, m.Run)
	expect("warn")
	down.Store(false)
	setDisk("retired") // another pass takes the file, without a pause
	expect("warn", "info")
	if n := on(t, c, []eggs.InodeID{id}, disk); n > 0 {
		t.Errorf("%d blocks are left", n)
	}
}
