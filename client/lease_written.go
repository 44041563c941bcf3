package client

import (
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
	"eggsfs/wire"
)

// maxWrittenDirs bounds each cache of writtenDirs. An entry takes 100 bytes.
const maxWrittenDirs = 4096

// writtenDirs are the directories in which other clients were registered when they were last read. A mount's first
// registration recalls their leases.
type writtenDirs struct {
	mu      sync.Mutex
	written lru.Cache[eggs.InodeID, struct{}]
	quiet   lru.Cache[eggs.InodeID, struct{}] // nil until written overflows; then all others count as written
}

func newWrittenDirs() *writtenDirs {
	return &writtenDirs{written: lru.New[eggs.InodeID, struct{}](capacity.Of(maxWrittenDirs))}
}

// note records whether other clients write in a directory. got is nil if that is unknown.
func (w *writtenDirs) note(dir eggs.InodeID, got *wire.Browsed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	written := got == nil || got.OthersWrite
	switch {
	case w.quiet != nil && written:
		w.quiet.Remove(dir)
	case w.quiet != nil:
		w.quiet.Add(dir, struct{}{})
	case written:
		evicted := w.written.Add(dir, struct{}{})
		if evicted {
			w.quiet = lru.New[eggs.InodeID, struct{}](capacity.Of(maxWrittenDirs))
		}
	default:
		w.written.Remove(dir)
	}
}

// mayHave reports false only for a directory without other writers.
func (w *writtenDirs) mayHave(dir eggs.InodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.quiet == nil {
		return w.written.Contains(dir)
	}
	_, quiet := w.quiet.Get(dir)
	return !quiet
}

// OthersMayWrite reports whether other clients may be creating files in a directory in which this one has just
// looked a name up. It sends no request.
func (c *Client) OthersMayWrite(dir eggs.InodeID) bool {
	return c.leased == nil || c.leased.written.mayHave(dir)
}
