package fileread

import (
	"bytes"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/model/erasure"
)

// inlineMemory bounds the cache of small files that this client has written, in bytes. Copy tools, compilers and git
// read many of them soon, and the kernel does not cache the last page of a written file.
const inlineMemory = 32 << 20

// inlineFiles caches the content of small files that this client has written. It needs no invalidation, since a
// finished file is immutable.
type inlineFiles struct {
	contents lru.Cache[eggs.InodeID, []byte]

	mu    sync.Mutex // serializes put
	bytes int
}

// KeepInline caches the content of an inline file that was just written.
func (c *Client) KeepInline(id eggs.InodeID, content []byte) { c.inline.put(id, content) }

// put keeps a copy of a file's content.
func (s *inlineFiles) put(id eggs.InodeID, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.contents.Contains(id) {
		return
	}
	s.contents.Add(id, bytes.Clone(content))
	s.bytes += len(content) + inlineOverhead
	for s.bytes > capacity.Of(inlineMemory) {
		_, oldest, _ := s.contents.RemoveOldest()
		s.bytes -= len(oldest) + inlineOverhead
	}
}

// inlineOverhead is the approximate memory that an entry uses besides its content, in bytes.
const inlineOverhead = 100

// span returns a file's only span, or nil.
func (s *inlineFiles) span(id eggs.InodeID) *blockio.Span {
	content, ok := s.contents.Peek(id)
	if !ok {
		return nil
	}
	return &blockio.Span{Size: int64(len(content)), CRC: erasure.CRC(content), Inline: content}
}
