package backlog

import (
	"context"
	"sync"
	"time"
)

const (
	// MaxFile is the size in bytes of the largest file whose upload may follow its close. It is also what a buffer
	// counts while it grows.
	MaxFile = 4 << 20
	// FreeBuffer is how many bytes each file may buffer without a Buffer.
	FreeBuffer = 256 << 10

	bufferMemory = 48 << 20 // bytes of all Buffers

	// A file may stay open forever, and one program may write many in turn. So a buffer no longer counts when it has
	// not grown for idleBuffer, or is older than oldBuffer, until its file is closed.
	idleBuffer = 100 * time.Millisecond
	oldBuffer  = 2 * time.Second
)

// Buffers are the write buffers of one client. When many programs write at once, the first ones finish their files
// while the others wait, instead of all holding half a file. It is safe for concurrent use.
type Buffers struct {
	gate gate

	mu   sync.Mutex
	held map[*Buffer]struct{}
}

// Buffer is the right to buffer up to MaxFile bytes of one file.
type Buffer struct {
	of           *Buffers
	bytes        int
	since, grown time.Time
	closing      bool
}

// NewBuffers returns an empty set.
func NewBuffers() *Buffers { return &Buffers{gate: newGate(), held: map[*Buffer]struct{}{}} }

// Acquire waits until there is memory for another buffer. It exceeds the limit if ctx is done first.
func (s *Buffers) Acquire(ctx context.Context) *Buffer {
	b := &Buffer{of: s, bytes: MaxFile}
	if !s.gate.pass(ctx, func() time.Duration { return s.tryAdd(b, false) }) {
		s.tryAdd(b, true)
	}
	return b
}

func (s *Buffers) tryAdd(b *Buffer, force bool) (wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, bytes := time.Now(), b.bytes
	for x := range s.held {
		if !x.closing && (now.Sub(x.grown) >= idleBuffer || now.Sub(x.since) >= oldBuffer) {
			delete(s.held, x)
		} else {
			bytes += x.bytes
		}
	}
	if bytes > bufferMemory && !force {
		return idleBuffer
	}
	b.since, b.grown = now, now
	s.held[b] = struct{}{}
	return 0
}

// Grow records a write.
func (b *Buffer) Grow() {
	b.of.mu.Lock()
	defer b.of.mu.Unlock()
	b.grown = time.Now()
	b.of.held[b] = struct{}{}
}

// Close records that the file is being closed, and holds that many bytes until Release.
func (b *Buffer) Close(bytes int) {
	defer b.of.gate.wake()
	b.of.mu.Lock()
	defer b.of.mu.Unlock()
	b.bytes, b.closing = bytes, true
	b.of.held[b] = struct{}{}
}

// Release ends the buffer. It may be repeated, and Grow resumes the buffer after a close that has failed.
func (b *Buffer) Release() {
	defer b.of.gate.wake()
	b.of.mu.Lock()
	defer b.of.mu.Unlock()
	b.bytes, b.closing = MaxFile, false
	delete(b.of.held, b)
}
