package disk

import (
	"sync/atomic"
	"time"
)

// Calls counts the calls to the operating system that read, write or sync, and how long they took.
type Calls struct {
	Reads, Writes       uint64
	ReadTime, WriteTime time.Duration
}

// timed counts calls of one kind.
type timed struct {
	calls atomic.Uint64
	took  atomic.Int64 // ns
}

func (t *timed) since(begin time.Time) {
	t.calls.Add(1)
	t.took.Add(int64(time.Since(begin)))
}

// Calls returns what was done in the directory since it was opened. What is sent to a peer is not among it, since the
// peer may be what is slow.
func (f *Dir) Calls() Calls {
	return Calls{
		Reads: f.reads.calls.Load(), ReadTime: time.Duration(f.reads.took.Load()),
		Writes: f.writes.calls.Load(), WriteTime: time.Duration(f.writes.took.Load()),
	}
}
