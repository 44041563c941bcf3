// Package piececache keeps pieces of files in memory, for a program that has no page cache of its own. Content never
// changes, so nothing is invalidated. The package reads no file, and checks no permission.
//
// It is a segmented LRU cache. A new piece is on probation, and its next use protects it. Only pieces on probation are
// evicted, so one scan of any length leaves the protected ones alone. A piece that returns soon after its eviction is
// protected too, so new hot content replaces the old even if it exceeds the space for probation.
package piececache

import (
	"math"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/model/erasure"
)

// overheadBytes is the memory that a piece takes beside its buffer.
const overheadBytes = 256

// bytesPerEvictedKey of the cache's size allow for one remembered key, which takes a thousandth of that.
const bytesPerEvictedKey = 64 << 10

// Key is the bytes [From, To) of a file.
type Key struct {
	File     eggs.InodeID
	From, To int64
}

// piece is a buffer that the cache shares.
type piece struct {
	buffer *erasure.Buffer
	users  int // the callers of Get that have not released it, and the cache until it is evicted
}

func (p *piece) bytes() int64 { return int64(cap(p.buffer.Bytes)) + overheadBytes }

// Cache is safe for concurrent use.
type Cache struct {
	size int64

	mu                   sync.Mutex
	probation, protected lru.Cache[Key, *piece]
	bytes                int64 // of all pieces that have a user, also of evicted ones
	protectedBytes       int64
	evictedBytes         int64                 // ever
	evicted              lru.Cache[Key, int64] // evictedBytes after each piece's eviction
}

// New returns a cache that never holds more than size bytes, including the evicted pieces that are still in use.
func New(size int64) *Cache {
	return &Cache{
		size:      size,
		probation: lru.New[Key, *piece](math.MaxInt),
		protected: lru.New[Key, *piece](math.MaxInt),
		evicted:   lru.New[Key, int64](int(size/bytesPerEvictedKey) + 128),
	}
}

// Size returns the limit in bytes, which is 0 for a nil Cache.
func (c *Cache) Size() int64 {
	if c == nil {
		return 0
	}
	return c.size
}

// Get returns the content of a piece, or nil. The caller must not change it, and calls release when it is done with it.
func (c *Cache) Get(k Key) (content []byte, release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.use(k)
	if p == nil {
		return nil, nil
	}
	p.users++
	return p.buffer.Bytes, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.release(p)
	}
}

// Add takes over a use of a buffer with the content of a piece. It drops the buffer if it can free no space.
func (c *Cache) Add(k Key, buffer *erasure.Buffer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &piece{buffer: buffer, users: 1}
	if c.use(k) != nil || !c.evictFor(p.bytes()) {
		buffer.Release()
		return
	}
	c.probation.Add(k, p)
	c.bytes += p.bytes()
	if at, ok := c.evicted.Peek(k); ok && c.evictedBytes-at < c.size {
		c.use(k)
	}
}

// use returns a piece, or nil, and protects it. A quarter of the cache stays free for probation. mu is held.
func (c *Cache) use(k Key) *piece {
	if p, ok := c.protected.Get(k); ok {
		return p
	}
	p, ok := c.probation.Peek(k)
	if !ok {
		return nil
	}
	c.probation.Remove(k)
	c.protected.Add(k, p)
	c.protectedBytes += p.bytes()
	for c.protectedBytes > c.size/4*3 {
		key, oldest, _ := c.protected.RemoveOldest()
		c.protectedBytes -= oldest.bytes()
		c.probation.Add(key, oldest)
	}
	return p
}

// evictFor reports whether it has made space for so many bytes. mu is held.
func (c *Cache) evictFor(bytes int64) bool {
	for c.bytes+bytes > c.size {
		key, oldest, ok := c.probation.RemoveOldest()
		if !ok {
			return false
		}
		c.evictedBytes += oldest.bytes()
		c.evicted.Add(key, c.evictedBytes)
		c.release(oldest)
	}
	return true
}

// release ends one use of a piece. mu is held.
func (c *Cache) release(p *piece) {
	p.users--
	if p.users == 0 {
		c.bytes -= p.bytes()
		p.buffer.Release()
	}
}
