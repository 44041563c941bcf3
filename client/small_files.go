package client

import (
	"bytes"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/blockio"
	"eggsfs/internal/erasure"
)

// smallMemory is how many bytes of small files are kept that this client has written. Programs read much of that soon:
// copies, compilers, git. The kernel does not keep the last page of a file that was written.
const smallMemory = 32 << 20

// smallFiles are the contents of small files that this client has written. A finished file never changes.
type smallFiles struct {
	mu    sync.Mutex
	all   map[eggs.InodeID][]byte
	order []eggs.InodeID // the oldest first
	bytes int
}

// put keeps a copy of a file's content.
func (s *smallFiles) put(id eggs.InodeID, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[eggs.InodeID][]byte{}
	}
	if _, is := s.all[id]; is {
		return
	}
	s.all[id] = bytes.Clone(content)
	s.order = append(s.order, id)
	s.bytes += len(content) + smallOverhead
	for s.bytes > smallMemory {
		s.bytes -= len(s.all[s.order[0]]) + smallOverhead
		delete(s.all, s.order[0])
		s.order = s.order[1:]
	}
}

// smallOverhead is about what each file costs beside its content, in bytes.
const smallOverhead = 100

// span returns a file's only span, or nil.
func (s *smallFiles) span(id eggs.InodeID) *blockio.Span {
	s.mu.Lock()
	defer s.mu.Unlock()
	content, ok := s.all[id]
	if !ok {
		return nil
	}
	return &blockio.Span{Size: int64(len(content)), CRC: erasure.CRC(content), Inline: content}
}
