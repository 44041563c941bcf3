package spool

import (
	"cmp"
	"context"

	"eggsfs/internal/client/streams"
)

const (
	// A mount has baseSlots, and one more for each slotBytes of Limits.TotalMemory: 16 by default. That is how many
	// spans of 16 MiB with their parity fit the memory that a mount gives its client for hard disks.
	baseSlots = 12
	slotBytes = 24 * mib
	// maxTail is how many bytes a file without a slot collects. The next write completes the longest span.
	maxTail = streams.MaxSpan - 1
)

func (l *Limits) maxSlots() int64 { return cmp.Or(l.Slots, baseSlots+l.TotalMemory/slotBytes) }

// takeSlot reports whether the file may leave bytes in a Writer, which holds whole spans in memory. It never waits,
// because one thread may write all files in turn. The slot lasts until Release, which a Checkpoint includes.
func (f *File) takeSlot() bool {
	for !f.hasSlot {
		n := f.lim.slots.Load()
		if n >= f.lim.maxSlots() {
			return false
		}
		f.hasSlot = f.lim.slots.CompareAndSwap(n, n+1)
	}
	return true
}

// tail has the last bytes of a stream without a slot, which its Writer has not received yet.
type tail struct {
	bytes File  // in memory or staged
	from  int64 // their offset in the stream
	err   error // the Writer has an unknown part of them
}

// appendToTail reports false if the write has to go to the Writer.
func (f *File) appendToTail(p []byte, off int64) bool {
	if f.tail == nil {
		f.tail = &tail{bytes: New(f.lim), from: f.end}
	}
	if !f.tail.bytes.keep(p, off-f.tail.from, maxTail) {
		return false
	}
	f.end = off + int64(len(p))
	f.size = max(f.size, f.end)
	return true
}

// sendTail moves the tail, if there is one, to the stream's Writer.
func (f *File) sendTail() error {
	t := f.tail
	if t == nil {
		return nil
	}
	if t.err == nil {
		t.err = t.bytes.Send(f.stream)
	}
	if t.err == nil {
		f.dropTail()
	}
	return t.err
}

func (f *File) dropTail() {
	if f.tail != nil {
		f.tail.bytes.Release()
		f.tail = nil
	}
}

// writeThrough is append for a file without a slot. It returns when w has stored all bytes and holds no memory.
func (f *File) writeThrough(w Writer, p []byte, off int64) error {
	defer f.lim.turns.await(context.Background(), w, f.unsent()+int64(len(p)))()
	if err := f.append(w, p, off); err != nil {
		return err
	}
	f.checkpoints++
	if err := w.EndSpan(); err != nil {
		return err
	}
	return w.Flush()
}
