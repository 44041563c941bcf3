package client

import (
	"bytes"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"eggsfs/eggs"
	"eggsfs/internal/blockio"
	"eggsfs/internal/erasure"
)

// smallMemory bounds the cache of small files that this client has written, in bytes. Copy tools, compilers and git
// read many of them soon, and the kernel does not cache the last page of a written file.
const smallMemory = 32 << 20

// smallFiles caches the content of small files that this client has written. It needs no invalidation, since a finished
// file is immutable.
type smallFiles struct {
	contents *lru.Cache[eggs.InodeID, []byte]

	mu    sync.Mutex // serializes put
	bytes int
}

// put keeps a copy of a file's content.
func (s *smallFiles) put(id eggs.InodeID, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.contents.Contains(id) {
		return
	}
	s.contents.Add(id, bytes.Clone(content))
	s.bytes += len(content) + smallOverhead
	for s.bytes > smallMemory {
		_, oldest, _ := s.contents.RemoveOldest()
		s.bytes -= len(oldest) + smallOverhead
	}
}

// smallOverhead is the approximate memory that an entry uses besides its content, in bytes.
const smallOverhead = 100

// span returns a file's only span, or nil.
func (s *smallFiles) span(id eggs.InodeID) *blockio.Span {
	content, ok := s.contents.Peek(id)
	if !ok {
		return nil
	}
	return &blockio.Span{Size: int64(len(content)), CRC: erasure.CRC(content), Inline: content}
}
