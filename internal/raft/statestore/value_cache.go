package statestore

import (
	"bytes"
	"hash/crc32"
	"sync"
	"sync/atomic"
)

// Limits of the value cache. It takes at most 8 MiB, and typically a tenth of that.
const (
	// cacheSlots is how many keys the cache holds, of all groups together. An entry writes about ten keys, so a key
	// stays for some hundreds of entries.
	cacheSlots = 8 << 10

	// cachedBytes is the size limit of a cached key together with its value.
	cachedBytes = 1 << 10
)

// valueCache is a direct-mapped, write-through cache of the keys that entries read or wrote recently, including keys
// that do not exist. Most entries read what an entry shortly before wrote, and a lookup in Pebble costs more than a
// write. Views do not use the cache.
type valueCache struct {
	owners atomic.Uint32 // the last owner given out
	slots  [cacheSlots]cacheSlot
}

type cacheSlot struct {
	mu     sync.Mutex
	owner  uint32 // 0: the slot is empty
	keyLen uint16
	exists bool   // the store has the key
	pair   []byte // the key, then the value
}

// groupCache is one group's access to the value cache. What it returns is what the store has. Group.apply guards it.
type groupCache struct {
	shared *valueCache
	owner  uint32
}

// reset invalidates all of the group's keys.
func (c *groupCache) reset() { c.owner = c.shared.owners.Add(1) }

// lock returns the only slot that can hold key, locked, and whether it does.
func (c *groupCache) lock(key []byte) (s *cacheSlot, hit bool) {
	s = &c.shared.slots[crc32.Update(c.owner, castagnoli, key)%cacheSlots]
	s.mu.Lock()
	return s, s.owner == c.owner && bytes.Equal(s.pair[:s.keyLen], key)
}

// get returns a copy of the key's value, and whether the key exists. Both are valid only if hit is true.
func (c *groupCache) get(key []byte) (value []byte, exists, hit bool) {
	s, hit := c.lock(key)
	defer s.mu.Unlock()
	if !hit || !s.exists {
		return nil, false, hit
	}
	v := s.pair[s.keyLen:]
	return append(make([]byte, 0, len(v)), v...), true, true
}

// put records what the store has under key.
func (c *groupCache) put(key, value []byte, exists bool) {
	s, hit := c.lock(key)
	defer s.mu.Unlock()
	size := len(key) + len(value)
	if size > cachedBytes {
		if hit {
			s.owner = 0
		}
		return
	}
	if cap(s.pair) < size {
		s.pair = make([]byte, 0, (size+63)&^63)
	}
	s.owner, s.keyLen, s.exists = c.owner, uint16(len(key)), exists
	s.pair = append(append(s.pair[:0], key...), value...)
}
