package fuse

import (
	"sync"
	"sync/atomic"

	"eggsfs/internal/vfs"
)

// handle is an open file or directory. One field is set, or none if the kernel names an unknown handle.
type handle struct {
	file     *vfs.Handle
	dir      *vfs.Dir
	snapshot *snapshotListing
}

// handles are all open handles by the number that the kernel knows.
type handles struct {
	next   atomic.Uint64
	shards [16]struct {
		mu sync.RWMutex
		m  map[uint64]handle
	}
}

func (t *handles) add(h handle) uint64 {
	fh := t.next.Add(1)
	s := &t.shards[fh%uint64(len(t.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.m == nil {
		s.m = map[uint64]handle{}
	}
	s.m[fh] = h
	return fh
}

func (t *handles) get(fh uint64) handle {
	s := &t.shards[fh%uint64(len(t.shards))]
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.m[fh]
}

func (t *handles) remove(fh uint64) handle {
	s := &t.shards[fh%uint64(len(t.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.m[fh]
	delete(s.m, fh)
	return h
}
