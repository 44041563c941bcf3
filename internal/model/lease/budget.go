package lease

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
)

const (
	// What a table needs for a directory's record and for each of its holders, with the growth of maps and slices.
	recordBytes = 384
	leaseBytes  = 16

	// MinBudget holds a tree of 40,000 directories or links for one client, and of 14,000 for 50.
	MinBudget = 16 << 20

	// evictBytes are recalled at a time. Their holders get no new lease until they have answered.
	evictBytes = 256 * (recordBytes + leaseBytes)
)

// Budget bounds the memory of the tables of one node. Above it, random directories are recalled, so the share of a
// working set that stays leased shrinks gradually.
type Budget struct {
	limit int64
	used  atomic.Int64

	mu     sync.Mutex // held while a table is replaced or shrunk, and taken before the table's own
	tables map[eggs.ShardID]*Table
}

// NewBudget returns a budget of so many bytes.
func NewBudget(bytes int64) *Budget { return &Budget{limit: bytes, tables: map[eggs.ShardID]*Table{}} }

// Add has a new table count instead of its shard's previous one. Until then that one is shrunk like any other.
func (b *Budget) Add(shard eggs.ShardID, t *Table) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if old := b.tables[shard]; old != nil {
		old.mu.Lock()
		b.used.Add(-old.bytes.Load())
		old.budget = nil
		old.mu.Unlock()
	}
	b.tables[shard], t.budget = t, b
}

// Used returns the bytes that count against the budget.
func (b *Budget) Used() int64 { return b.used.Load() }

// shrink recalls some leases if the budget is exceeded, but not those of keep. Each byte has the same chance, so idle
// shards make room for busy ones.
func (b *Budget) shrink(keep uint64) {
	if b == nil || b.used.Load() <= b.limit {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	used := b.used.Load()
	if used <= b.limit {
		return
	}
	at := rand.Int64N(used)
	for _, t := range b.tables {
		if at -= t.bytes.Load(); at < 0 {
			t.evict(keep, min(evictBytes, b.limit/16))
			return
		}
	}
}

// bytesOf returns what a directory with so many holders counts.
func bytesOf(holders int) int64 {
	if holders == 0 {
		return 0
	}
	return recordBytes + int64(holders)*leaseBytes
}

// setHolders replaces the holders of a directory. mu is held.
func (t *Table) setHolders(x *inode, holders []*holder) {
	change := bytesOf(len(holders)) - bytesOf(len(x.holders))
	if x.holders = holders; len(holders) == 0 {
		x.holders = nil
	}
	if t.bytes.Add(change); t.budget != nil {
		t.budget.used.Add(change)
	}
}
