package node

import (
	"context"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// fakeRoots is the shard of the roots. All its volumes have a quota of 100 bytes.
type fakeRoots struct {
	mu      sync.Mutex
	bytes   uint64
	down    bool
	queries int
	replica *wire.VolumeStatus
}

func (f *fakeRoots) set(bytes uint64, down bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes, f.down = bytes, down
}

func (f *fakeRoots) limits(t *testing.T) *volumeLimits {
	return &volumeLimits{
		ctx: t.Context(), local: func(eggs.InodeID) *wire.VolumeStatus { return f.replica },
		stat: func(ctx context.Context, _ eggs.InodeID) (*wire.VolumeStatus, error) {
			f.mu.Lock()
			f.queries++
			bytes, down := f.bytes, f.down
			f.mu.Unlock()
			if down {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			time.Sleep(time.Millisecond)
			return &wire.VolumeStatus{Bytes: bytes, MaxBytes: 100}, nil
		},
	}
}

// expectLimit checks the confinement of a mutation, and how long it waits for that in a bubble.
func expectLimit(t *testing.T, l *volumeLimits, what string, over bool, waits time.Duration) {
	t.Helper()
	begun := time.Now()
	c := l.confinementOf(t.Context(), 7, &wire.ShardRequest{})
	if c.Volume != 7 || c.OverBytes != over || time.Since(begun) != waits {
		t.Errorf("%s: %v after %v, want over_bytes %v after %v", what, c, time.Since(begun), over, waits)
	}
}

// TestLimitsCache: the first mutation after a start or a pause waits for the usage, and a steady stream does not.
func TestLimitsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRoots{bytes: 105}
		l := f.limits(t)
		if c := l.confinementOf(t.Context(), 7, &wire.ShardQuery{}); c.Volume != 7 || f.queries != 0 {
			t.Errorf("a query gets %v after %d reads of the root", c, f.queries)
		}
		expectLimit(t, l, "after the start", true, time.Millisecond)
		for range 60 {
			time.Sleep(100 * time.Millisecond)
			expectLimit(t, l, "in a steady stream", true, 0)
		}
		time.Sleep(limitsMaxAge + time.Millisecond)
		f.set(104, false)
		if f.queries != 5 {
			t.Errorf("the root was read %d times in 6 s", f.queries)
		}
		expectLimit(t, l, "after a pause", false, time.Millisecond)
	})
}

// TestLimitsWithoutRootShard: while the root's shard is down, only the first second's mutations wait, and the last
// answer or the local replica stays in force.
func TestLimitsWithoutRootShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRoots{down: true}
		l := f.limits(t)
		expectLimit(t, l, "nothing is known", false, limitsWait)
		f.replica = &wire.VolumeStatus{Bytes: 200, MaxBytes: 100}
		expectLimit(t, l, "there is a replica", true, 0)

		f.replica = nil
		f.set(200, false)
		time.Sleep(time.Minute)
		expectLimit(t, l, "the shard is back", true, time.Millisecond)
		f.set(0, true)
		time.Sleep(time.Minute)
		expectLimit(t, l, "it is down again", true, limitsWait)
		for range 100 {
			time.Sleep(300 * time.Millisecond)
			expectLimit(t, l, "it stays down", true, 0)
		}
	})
}

// TestLimitsCacheIsBounded: volumes that were removed long ago make room.
func TestLimitsCacheIsBounded(t *testing.T) {
	l := &volumeLimits{}
	for i := range maxCachedVolumes + 1 {
		l.entry(eggs.InodeID(i + 1)).read = time.Unix(int64(i), 0)
	}
	if len(l.volumes) != maxCachedVolumes || l.volumes[1] != nil {
		t.Errorf("%d volumes are cached, the oldest as %v", len(l.volumes), l.volumes[1])
	}
}

// TestTolerance: a limit is enforced from 5 % above it.
func TestTolerance(t *testing.T) {
	for _, c := range []struct {
		used, limit uint64
		over        bool
	}{
		{math.MaxUint64, 0, false},
		{1, 1, false},
		{2, 1, true},
		{1049, 1000, false},
		{1050, 1000, true},
		{math.MaxUint64, math.MaxUint64 - 1, false},
	} {
		got := confine(7, &wire.VolumeStatus{
			Bytes: c.used, Files: c.used, Stored: c.used, MaxBytes: c.limit, MaxFiles: c.limit, MaxStored: c.limit,
		})
		if got.OverBytes != c.over || got.OverFiles != c.over || got.OverStored != c.over {
			t.Errorf("%d of %d: %v", c.used, c.limit, got)
		}
	}
}
