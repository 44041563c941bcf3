package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/streams"
	"eggsfs/internal/machine"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/placement"
)

// Limits of spans that are being written, in bytes.
const (
	maxWriteSpan = streams.MaxSpan
	minWriteSpan = streams.MinSpan

	// writeMemory is for one span of each stream to flash, and for the pipeline that they share. When it is not enough,
	// their spans are halved, and then see awaitFlashMemory. Package streams has the rule for hard disks.
	writeMemory = 225 << 20
	// pipelinePadding lets the pipeline hold spans that are padded to whole pages in each cell.
	pipelinePadding = 8 << 20

	// firstReservation is what a new stream to hard disks reserves at first. By the time that is full, the streams that
	// started with it have joined the budget.
	firstReservation = maxWriteSpan / 2
	// minIdleBuffers is what the pool keeps when streams use their whole budget: the parity of a span.
	minIdleBuffers = maxWriteSpan / 2
)

// extraMemory returns by how many bytes Config.StreamMemory exceeds its default.
func (c *Client) extraMemory() int64 { return max(c.o.StreamMemory-streams.DefaultMemory, 0) }

func (c *Client) onHardDisks(class eggs.SpanClass) bool {
	return placement.OnHardDisks(c.rpc.Map().Routes.Disks, class.Class)
}

// chooseSpanSize sets the size of a span that grows to n bytes, once it is known to be a large one. w.wmu is held.
func (s *spanStream) chooseSpanSize(n int) {
	if s.start == 0 && (s.counted || n <= minWriteSpan) || s.start > 0 && s.fill > 0 {
		return
	}
	all := s.count()
	s.hardDisks = s.goesToHardDisks()
	switch {
	case !s.hardDisks:
		s.leaveBudget()
		s.limit = s.flashSpan(all)
		s.awaitFlashMemory(all)
	case s.last != nil && s.last.size >= minWriteSpan:
		s.reserveSpan(s.spanMax)
	case n > minWriteSpan:
		s.reserveSpan(firstReservation)
	default: // a file of short spans, such as a log that is synced, takes no share
		s.leaveBudget()
		s.limit = minWriteSpan
	}
}

// goesToHardDisks reports whether the file's long spans would be stored on hard disks.
func (s *spanStream) goesToHardDisks() bool {
	return s.spanMax > minWriteSpan && s.w.c.onHardDisks(s.class(int64(s.spanMax)))
}

func (s *spanStream) shape() streams.Shape {
	return streams.Shape{Shortest: s.shortestSpan(), Longest: s.spanMax, Parity: s.class(int64(s.spanMax)).Parity}
}

// FlashSpanBytes returns the memory of the file's shortest span with its parity, or 0 if it goes to hard disks. A mount
// admits streams by it.
func (w *writer) FlashSpanBytes() int64 {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if w.spans.goesToHardDisks() {
		return 0
	}
	shape := w.spans.shape()
	return shape.Cost(max(shape.Shortest, minWriteSpan))
}

// pipelineBytes returns the memory of the uploads that a single stream has in flight on a small machine.
func pipelineBytes(shape streams.Shape) int64 { return machine.LeastUploads * shape.Cost(maxWriteSpan) }

// flashSpan returns the size of a span to flash, when there are so many streams. It has few possible values, so that
// streams can use each other's buffers.
func (s *spanStream) flashSpan(all int) int {
	usual := streams.Shape{Parity: eggs.Parity{D: 4, P: 2}} // more parity takes more memory, and shortens no span
	memory := writeMemory + s.w.c.extraMemory() - pipelineBytes(usual)
	size, shortest := s.spanMax, s.shortestSpan()
	for size > shortest && int64(all)*usual.Cost(size) > memory {
		size /= 2
	}
	return max(size, shortest)
}

// awaitFlashMemory waits for the stream's own uploads before it fills the next span, while all streams together have
// more in flight than fits beside one span of each. So streams that cannot shorten their spans give up pipelining. An
// eighth of the memory always fits, for a busy stream among idle ones. w.wmu is held.
func (s *spanStream) awaitFlashMemory(all int) {
	memory := writeMemory + s.w.c.extraMemory()
	free, overdraft := memory-int64(all)*s.shape().Cost(s.limit), memory/streams.OverdraftDivisor
	s.awaitOwnUploads(max(free, overdraft))
	if free < overdraft { // as in trimIdleBuffers
		erasure.TrimIdle(overdraft)
	}
}

// awaitOwnUploads waits for the stream's uploads, while those of all streams to flash hold more than so many bytes.
// w.wmu is held.
func (s *spanStream) awaitOwnUploads(bytes int64) {
	for _, u := range s.recent {
		if s.w.c.flashUploads.Load() > bytes {
			<-u.done
		}
	}
}

// reserveUpload counts the memory of an upload whose buffer has size bytes, until release. A stream to flash first
// waits for its earlier uploads if the shared pipeline is full: more would only take fresh memory. w.wmu is held.
func (s *spanStream) reserveUpload(size int) (release func()) {
	if s.share != nil {
		return s.share.Send(size)
	}
	if size < minWriteSpan {
		return nil
	}
	inFlight, cost := &s.w.c.flashUploads, s.shape().Cost(size)
	s.awaitOwnUploads(pipelineBytes(s.shape()) + pipelinePadding + s.w.c.extraMemory() - cost)
	inFlight.Add(cost)
	return func() { inFlight.Add(-cost) }
}

// count makes the file one of the client's streams, and returns their number.
func (s *spanStream) count() int {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	if s.counted {
		return int(s.w.c.streams.Load())
	}
	s.counted = true
	return int(s.w.c.streams.Add(1))
}

// shortestSpan returns the size below which no lack of memory shortens a span.
func (s *spanStream) shortestSpan() int {
	return min(max(minWriteSpan, backlog.WideSpan(s.policy.Span, s.byDefault)), s.spanMax)
}

// extendSpan tries to raise the limit of a full span, and reports whether it has. w.wmu is held.
func (s *spanStream) extendSpan() bool {
	switch {
	case !s.hardDisks || s.limit == s.spanMax:
	case s.limit < firstReservation:
		s.reserveSpan(firstReservation)
	default:
		s.reserveSpan(s.spanMax)
	}
	return s.fill < s.limit
}

// reserveSpan sets the limit of a span for hard disks to as much of want as the budget allows. It first waits for the
// file's own uploads, unless its share covers them too. w.wmu is held.
func (s *spanStream) reserveSpan(want int) {
	if s.share == nil {
		s.share = s.w.c.streamBudget.Join(s.shape())
	}
	for i, u := range s.recent {
		if s.share.Uploads() < len(s.recent)-i {
			<-u.done
		}
	}
	s.limit = s.share.Reserve(s.fill, want)
}

// trimIdleBuffers counts the pool's idle buffers against the budget. Streams leave many behind while they grow.
func (s *spanStream) trimIdleBuffers() {
	if s.share != nil {
		erasure.TrimIdle(max(s.w.c.streamBudget.Free(), minIdleBuffers))
	}
}

// leaveBudget undoes reserveSpan. w.wmu is held.
func (s *spanStream) leaveBudget() {
	if s.share != nil {
		s.share.Leave()
		s.share = nil
	}
}

// WritesToHardDisks reports whether large files in a directory go to hard disks. They then share
// Config.StreamMemory, and get larger blocks if fewer are written at a time.
func (c *Client) WritesToHardDisks(ctx context.Context, dir eggs.InodeID) (bool, error) {
	f, err := c.effective(ctx, dir)
	if err != nil {
		return false, fail("WritesToHardDisks", dir, "", err)
	}
	return c.onHardDisks(spanClass(f.p, maxWriteSpan)), nil
}
