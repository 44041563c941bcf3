package retention

import (
	"context"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/wire"
)

// ShardQuery sends a query to a shard. A refusal is returned as the error.
type ShardQuery func(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error)

// maxCached bounds the directories and the verdicts that are remembered, at about 200 bytes each.
const maxCached = 100_000

// Span is a directory during the pinned epochs from First to Last.
type Span struct{ Dir, First, Last uint64 }

// Has reports whether an epoch is in the span.
func (s Span) Has(epoch uint64) bool { return s.First <= epoch && epoch <= s.Last }

// Ancestry finds the ancestors that directories had at pinned epochs. It caches what it reads, so it is right only for
// epochs that had started when it was created. It is safe for concurrent use.
type Ancestry struct {
	query ShardQuery
	dirs  cache[uint64, *wire.Attr]

	removals atomic.Uint64 // the highest in the shards' answers
}

// NewAncestry returns an Ancestry with an empty cache.
func NewAncestry(query ShardQuery) *Ancestry { return &Ancestry{query: query} }

// Of returns a span, followed by the spans of its directory's ancestors. For each epoch the nearer ones come first.
func (a *Ancestry) Of(ctx context.Context, span Span) ([]Span, error) {
	all := []Span{span}
	seen := map[Span]bool{span: true} // an abandoned epoch may show a move halfway, and so a loop
	for i := 0; i < len(all); i++ {
		below := all[i]
		dir, err := a.directory(ctx, below.Dir)
		if err != nil {
			return nil, err
		}
		for _, p := range dir.Presences {
			above := Span{p.Dir, max(p.First, below.First), min(p.Last, below.Last)}
			if above.First <= above.Last && !seen[above] {
				all, seen[above] = append(all, above), true
			}
		}
	}
	return all, nil
}

// directory returns a directory's volume and presences. A collected one has neither.
func (a *Ancestry) directory(ctx context.Context, id uint64) (*wire.Attr, error) {
	if id == uint64(eggs.Root) {
		return &wire.Attr{}, nil
	}
	return a.dirs.get(id, func() (*wire.Attr, error) {
		ans, err := a.query(ctx, &wire.ShardQuery{
			Shard: uint32(eggs.InodeID(id).Shard()),
			Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{id}, Presences: true}},
		})
		if err != nil {
			return nil, err
		}
		for old := a.removals.Load(); old < ans.Removals && !a.removals.CompareAndSwap(old, ans.Removals); {
			old = a.removals.Load()
		}
		attrs := ans.GetStat().GetAttrs()
		if len(attrs) != 1 {
			return nil, eggs.E("retention.Ancestry", eggs.Corrupt, "the answer has another length")
		}
		return &wire.Attr{Volume: attrs[0].Volume, Presences: attrs[0].Presences}, nil
	})
}

// cache remembers up to maxCached values, and then starts over.
type cache[K comparable, V any] struct {
	mu     sync.Mutex
	values map[K]V
}

func (c *cache[K, V]) get(key K, load func() (V, error)) (V, error) {
	c.mu.Lock()
	v, ok := c.values[key]
	c.mu.Unlock()
	if ok {
		return v, nil
	}
	v, err := load()
	if err != nil {
		return v, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil || len(c.values) >= capacity.Of(maxCached) {
		c.values = map[K]V{}
	}
	c.values[key] = v
	return v, nil
}
