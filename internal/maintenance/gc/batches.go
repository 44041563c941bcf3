package gc

import (
	"sync"

	"eggsfs/eggs"
)

// batch is how many small changes share a request. Their records are small, and when a request fails, its changes are
// sent one by one.
const batch = 64

// shardBatches gathers by shard what is to be sent, so that many changes share a request.
type shardBatches[T any] struct {
	mu sync.Mutex
	of [eggs.Shards][]T
}

// add reports whether there is enough for a request now.
func (b *shardBatches[T]) add(shard eggs.ShardID, x T) (full bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.of[shard] = append(b.of[shard], x)
	return len(b.of[shard]) >= batch
}

func (b *shardBatches[T]) take(shard eggs.ShardID) []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.of[shard]
	b.of[shard] = nil
	return all
}

func (b *shardBatches[T]) has(shard eggs.ShardID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.of[shard]) > 0
}
