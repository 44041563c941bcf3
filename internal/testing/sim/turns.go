package sim

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/internal/backoff"
)

// turns lets goroutines that have woken at one instant go on one after another.
type turns struct {
	mu   sync.Mutex
	keys map[int64][]uint64 // of those that wait, or have waited, until an instant
}

// await sleeps for a part of spread that a random key decides. Two keys may give the same instant, and the lower one
// then goes first. It reports false if ctx ends.
func (t *turns) await(ctx context.Context, key uint64) bool {
	pause := time.Duration(key % uint64(spread))
	until := time.Now().Add(pause).UnixNano()
	t.mu.Lock()
	if t.keys == nil {
		t.keys = map[int64][]uint64{}
	}
	t.keys[until] = append(t.keys[until], key)
	t.mu.Unlock()
	if !backoff.Sleep(ctx, pause) {
		return false
	}
	t.mu.Lock()
	ahead := slices.DeleteFunc(slices.Clone(t.keys[until]), func(other uint64) bool { return other >= key })
	t.mu.Unlock()
	return len(ahead) == 0 || backoff.Sleep(ctx, time.Duration(len(ahead)))
}
