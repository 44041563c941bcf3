package fuse

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// handle is one open file description, or an open directory.
type handle struct {
	node  eggs.InodeID // the kernel's inode
	flags uint32

	draft     *draft                // of a file under construction
	publishes bool                  // its close may publish
	counted   bool                  // it is counted in draft.unclosed; under draft.io
	changed   uint64                // the number of the publish that its last change belongs to; under draft.io
	direct    atomic.Bool           // its writes bypass the kernel's pages (FOPEN_DIRECT_IO)
	reader    *lazyReader           // of a finished file
	version   eggs.InodeID          // what its node was when the reader was opened; 0: it reads past the node's pages
	joined    atomic.Pointer[draft] // read instead of reader, since the file has changed
	inode     *openInode            // of a file
	closed    atomic.Int64          // when a descriptor of it was closed last, in ns since 1970; or releasing
	list      *listing              // of a directory
	snapshot  *snapshotListing
}

func (h *handle) mayWrite() bool { return h.flags&unix.O_ACCMODE != unix.O_RDONLY }

// published returns the finished file that the handle reads; 0: it is being written.
func (h *handle) published() eggs.InodeID {
	if h.reader != nil {
		return h.reader.id
	}
	if s := h.draft.info(); h.draft.changeable.Load() && !s.unpublished {
		return s.id
	}
	return 0
}

// handles are all open handles by the number that the kernel knows.
type handles struct {
	next   atomic.Uint64
	shards [16]struct {
		mu sync.RWMutex
		m  map[uint64]*handle
	}
}

func (t *handles) add(h *handle) uint64 {
	fh := t.next.Add(1)
	s := &t.shards[fh%uint64(len(t.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.m == nil {
		s.m = map[uint64]*handle{}
	}
	s.m[fh] = h
	return fh
}

func (t *handles) get(fh uint64) *handle {
	s := &t.shards[fh%uint64(len(t.shards))]
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.m[fh]
}

func (t *handles) remove(fh uint64) *handle {
	s := &t.shards[fh%uint64(len(t.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.m[fh]
	delete(s.m, fh)
	return h
}
