package segment

import (
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	// cachedPages is how many pages of runs a node keeps: 32 MiB, for 1.4 million blocks. The kernel caches more.
	cachedPages = 8192
	// memEntries is how many changes the memtables of a node collect before they are written, about 16 MiB. A store
	// has an equal share, but at most maxMemEntries. While its checkpoint is slow it may have overrun times that.
	memEntries    = 256 << 10
	maxMemEntries = 32 << 10
	overrun       = 2
	// maxHandles is how many segments a node keeps open for reading, if an eighth of its descriptors is not less.
	maxHandles = 4096
)

// Cache is the memory and the file descriptors that the stores of a node share.
type Cache struct {
	stores atomic.Int64
	pages  [cachedPages]atomic.Pointer[runPage] // direct-mapped

	mu      sync.RWMutex
	handles map[*segment]*os.File
	limit   int // of handles
}

// NewCache returns an empty cache.
func NewCache() *Cache {
	c := &Cache{handles: map[*segment]*os.File{}, limit: maxHandles}
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil {
		c.limit = int(min(max(files.Cur/8, 1), maxHandles))
	}
	return c
}

// memShare returns the size of one store's memtable, in entries.
func (c *Cache) memShare() int { return int(min(memEntries/max(c.stores.Load(), 1), maxMemEntries)) }

// slot returns where a page of a run is cached. Ids of runs are random.
func (c *Cache) slot(run uint64, page uint32) *atomic.Pointer[runPage] {
	return &c.pages[(run+uint64(page))%cachedPages]
}

// handle returns the cached handle of a segment, or nil. It may be closed at any time: a read in progress completes,
// and a later one fails with os.ErrClosed. So its descriptor must not be used directly.
func (c *Cache) handle(g *segment) *os.File {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.handles[g]
}

// keep takes over a handle. If the cache is full, it closes a random other one.
func (c *Cache) keep(g *segment, file *os.File) {
	c.mu.Lock()
	surplus := c.handles[g]
	switch {
	case g.forgotten || surplus != nil:
		surplus = file
	case len(c.handles) >= c.limit:
		for other, handle := range c.handles {
			surplus = handle
			delete(c.handles, other)
			break
		}
		fallthrough
	default:
		c.handles[g] = file
	}
	c.mu.Unlock()
	if surplus != nil {
		surplus.Close()
	}
}

// forget closes the handle of a segment, and keeps none for it from now on.
func (c *Cache) forget(g *segment) {
	c.mu.Lock()
	file := c.handles[g]
	delete(c.handles, g)
	g.forgotten = true
	c.mu.Unlock()
	if file != nil {
		file.Close()
	}
}
