package client

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/streams"
	"eggsfs/internal/machine"
	"eggsfs/internal/model/erasure"
)

const firstBuffer = 16 << 10 // bytes of a new file's buffer; it grows fourfold

// spanStream fills the content of a writer's file. It buffers appended bytes, cuts them into spans, and uploads those
// in the background. An uploaded span becomes part of the file when a later request attaches it.
type spanStream struct {
	*fileContent // w.content
	w            *writer
	spanMax      int

	// Guarded by w.wmu.
	limit    int             // bytes at which the span is full
	last     *spanUpload     // nil before the first span
	recent   []*spanUpload   // those that may be in flight, in order
	reader   *reader         // reads the attached spans; nil until needed
	reserved *backlog.Buffer // see reserveBuffer; may be nil

	hardDisks bool            // the span goes to hard disks
	share     *streams.Stream // see reserveSpan; may be nil
}

// initContent gives a new writer an empty file with the policies of its directory.
func (w *writer) initContent(f effective) {
	spanMax := eggs.MaxInline
	if n := len(f.p.Span); n > 0 {
		spanMax = int(max(min(f.p.Span[n-1].MaxSize, maxWriteSpan), eggs.PageSize))
	}
	f.p.Inline.MaxSize = w.c.inlineLimit(f.p, w.shard)
	w.content = fileContent{policy: f.p, byDefault: f.defaultSpans}
	w.spans = spanStream{fileContent: &w.content, w: w, spanMax: spanMax, limit: spanMax}
}

// shorten applies CreateOptions.MaxSpan to an empty file.
func (s *spanStream) shorten(maxSpan int) {
	if maxSpan > 0 {
		s.spanMax = min(s.spanMax, max(maxSpan, eggs.PageSize))
		s.limit = s.spanMax
	}
}

// reserveBuffer waits until the first span may grow to n bytes, if the client has write-behind. w.wmu is held.
func (s *spanStream) reserveBuffer(n int) {
	switch c := s.w.c; {
	case c.writeBehind == nil:
	case s.start > 0 || n > backlog.MaxFile: // streams have their own limits
		s.endReservation()
	case s.reserved != nil:
		s.reserved.Grow()
	case n > backlog.FreeBuffer:
		ctx, cancel := context.WithTimeout(s.w.ctx, c.finiteTimeout())
		defer cancel()
		s.reserved = c.writeBehind.buffers.Acquire(ctx)
	}
}

// endReservation undoes reserveBuffer. w.wmu is held.
func (s *spanStream) endReservation() {
	if s.reserved != nil {
		s.reserved.Release()
		s.reserved = nil
	}
}

// sendTail uploads the buffered bytes as a short span, unless they fit inline. w.wmu is held.
func (s *spanStream) sendTail() error {
	if s.fill == 0 || s.inline(s.fill) {
		return nil
	}
	return s.sendSpan()
}

// append copies as much of p as fits in the span. w.wmu is held.
func (s *spanStream) append(p []byte) int {
	s.chooseSpanSize(s.fill + len(p))
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	n := min(len(p), s.limit-s.fill)
	s.grow(s.fill + n)
	copy(s.buf.Bytes[s.fill:], p[:n])
	s.fill += n
	s.w.attrs.touch()
	return n
}

// grow enlarges the buffer to hold n bytes. A span after a large one gets its whole buffer at once.
func (s *spanStream) grow(n int) {
	have := 0
	if s.buf != nil {
		have = len(s.buf.Bytes)
	}
	if n <= have {
		return
	}
	size := max(n, 4*have, firstBuffer)
	if s.last != nil && s.last.size >= min(minWriteSpan, int64(s.limit)) || size >= s.limit/2 {
		size = s.fullBuffer()
	}
	next := erasure.NewBuffer(size)
	if s.buf != nil {
		copy(next.Bytes, s.buf.Bytes[:s.fill])
		s.buf.Release()
	}
	s.buf = next
	s.trimIdleBuffers()
}

// fullBuffer returns the size of a full span with its padding.
func (s *spanStream) fullBuffer() int {
	if s.hardDisks { // the padding could take a buffer that is a quarter larger; Encode copies the last cell instead
		return s.limit
	}
	size := int64(s.limit)
	l, err := erasure.Plan(size, s.class(size).Parity, s.cell())
	if err != nil {
		return int(size)
	}
	return int(max(size, l.Padded()))
}

// spanClass returns the class of a span of size bytes. One that is larger than the policy's spans has the last class.
func spanClass(p eggs.Policies, size int64) eggs.SpanClass {
	for _, k := range p.Span {
		if size <= k.MaxSize {
			return k
		}
	}
	if n := len(p.Span); n > 0 {
		return p.Span[n-1]
	}
	return eggs.SpanClass{MaxSize: size, Parity: eggs.Parity{D: 1}}
}

func cellSize(p eggs.Policies) uint32 {
	if p.Stripe.CellSize == 0 {
		return 1 << 20
	}
	return p.Stripe.CellSize
}

// sendSpan starts the upload of the buffered bytes. w.wmu is held.
func (s *spanStream) sendSpan() error {
	size := int64(s.fill)
	if err := s.w.charge(s.w.ctx, s.start+size, false); err != nil {
		return s.w.setError(err)
	}
	class := s.class(size)
	l, err := erasure.Plan(size, class.Parity, s.cell())
	if err != nil {
		return s.w.setError(err)
	}
	data := s.buf.Bytes[:size]
	if size >= minHole && blockio.OnlyZeros(nil, [][]byte{data}) {
		s.addHole(s.start, size)
	}
	encode := func(l erasure.Layout) (*erasure.Encoded, error) { return erasure.Encode(l, data) }
	return s.startUpload(class, l, encode)
}

// startUpload encodes and uploads the next span in the background. It waits while the stream has its most spans in
// flight. encode must be able to encode the same bytes in another layout until the upload ends. w.wmu is held.
func (s *spanStream) startUpload(class eggs.SpanClass, l erasure.Layout, encode encoder) error {
	if s.queue.Len() > 0 {
		if err := s.attachSpans(); err != nil {
			return err
		}
	}
	if len(s.recent) == cmp.Or(s.w.c.o.Uploads, machine.LeastUploads) {
		<-s.recent[0].done
		s.recent = slices.Delete(s.recent, 0, 1)
	}
	prev := s.last
	u := &spanUpload{
		file: &s.w.transientFile, off: s.start, size: l.Size, class: class, encode: encode, buf: s.buf,
		initiated: make(chan struct{}), written: make(chan struct{}), done: make(chan struct{}),
	}
	if u.buf != nil {
		u.unreserve = s.reserveUpload(len(u.buf.Bytes))
	}
	s.w.mu.Lock()
	s.buf = nil
	s.start += u.size
	s.fill = 0
	s.w.mu.Unlock()
	s.last = u
	s.recent = append(s.recent, u)
	if !s.w.c.spawn(func() { u.run(s.w.ctx, l, prev) }) {
		u.err = eggs.E("client.Write", eggs.Canceled, "the client is closed")
		close(u.initiated)
		close(u.done)
	}
	return nil
}
