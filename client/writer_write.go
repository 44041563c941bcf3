package client

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/erasure"
)

// Write appends. A full span is encoded here and sent in the background.
func (w *writer) Write(p []byte) (int, error) {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	n := 0
	for len(p) > 0 {
		if err := w.usable(); err != nil {
			return n, fail("Write", w.ID(), "", err)
		}
		k := w.append(p)
		n += k
		p = p[k:]
		if w.fill >= w.limit {
			if err := w.sendSpan(); err != nil {
				return n, fail("Write", w.ID(), "", err)
			}
		}
	}
	return n, nil
}

// usable returns why no more can be written. wmu is held.
func (w *writer) usable() error {
	if u := w.upload; u != nil && u.finished() && u.err != nil {
		w.setError(u.err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state != writing {
		return eggs.E("client.Write", eggs.ReadOnly, "the file is closed")
	}
	return w.err
}

// setError keeps the first error, and returns it.
func (w *writer) setError(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = err
	}
	return w.err
}

// append copies as much of p as the span has room for.
func (w *writer) append(p []byte) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.chooseSpanSize(w.fill + len(p))
	n := min(len(p), w.limit-w.fill)
	w.grow(w.fill + n)
	copy(w.buf.Bytes[w.fill:], p[:n])
	w.fill += n
	if !w.mtimeSet {
		w.attr.Mtime = eggs.TimeOf(time.Now())
	}
	return n
}

// chooseSpanSize decides how long the span gets, when it begins to be a large one. mu is held.
func (w *writer) chooseSpanSize(n int) {
	if w.start == 0 && (w.stream || n <= minWriteSpan) || w.start > 0 && w.fill > 0 {
		return
	}
	streams := w.c.streams.Load()
	if !w.stream {
		w.stream = true
		streams = w.c.streams.Add(1)
	}
	share := int(writeMemory/spansHeld) / int(streams) &^ (eggs.MaxStripes<<12 - 1)
	w.limit = min(max(share, minWriteSpan), w.spanMax)
}

// grow makes room for n bytes. The second span gets its whole buffer at once.
func (w *writer) grow(n int) {
	have := 0
	if w.buf != nil {
		have = len(w.buf.Bytes)
	}
	if n <= have {
		return
	}
	size := max(n, 4*have, firstBuffer)
	if w.start > 0 || size >= w.limit/2 {
		size = w.fullBuffer()
	}
	next := erasure.NewBuffer(size)
	if w.buf != nil {
		copy(next.Bytes, w.buf.Bytes[:w.fill])
		w.buf.Release()
	}
	w.buf = next
}

// fullBuffer is the bytes of a whole span with its padding.
func (w *writer) fullBuffer() int {
	size := int64(w.limit)
	l, err := erasure.Plan(size, w.class(size).Parity, w.cell())
	if err != nil {
		return int(size)
	}
	return int(max(size, l.Padded()))
}

// class is the policy's choice for a span of size bytes.
func (w *writer) class(size int64) eggs.SpanClass { return spanClass(w.policy, size) }

func (w *writer) cell() uint32 { return cellSize(w.policy) }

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

// inline reports whether a last span of n bytes lives in the shard.
func (w *writer) inline(n int) bool {
	return n <= int(min(w.policy.Inline.MaxSize, eggs.MaxInline))
}
