package disk

import (
	"slices"
	"sync"
	"time"
)

// minDeviceWait is the duration from which any call is taken to have waited for the device. The kernel answers from its
// caches much sooner, also while the device hangs.
const minDeviceWait = 100 * time.Millisecond

// Calls counts the calls to the operating system that read, write or sync, and how long they took.
type Calls struct {
	Reads, Writes       uint64
	ReadTime, WriteTime time.Duration
}

// Calls returns what was done in the directory since it was opened. What is sent to a peer is not among it, since the
// peer may be what is slow.
func (f *Dir) Calls() (c Calls) {
	c.Reads, c.ReadTime = f.reads.totals()
	c.Writes, c.WriteTime = f.writes.totals()
	return c
}

// Activity tells a disk that is slow from one that hangs.
type Activity struct {
	// For how long reads, and calls that change something, have waited while the device has completed none of their
	// kind. They differ in a frozen file system.
	ReadsBlocked, WritesBlocked time.Duration
	// Silence is the time since the device last completed anything, also for another program.
	Silence time.Duration
}

// Activity returns at once, also while the disk hangs.
func (f *Dir) Activity() Activity {
	reads, sinceRead := f.reads.blocked()
	writes, sinceWrite := f.writes.blocked()
	silence := min(sinceRead, sinceWrite, f.counters.silence())
	return Activity{ReadsBlocked: reads, WritesBlocked: writes, Silence: silence}
}

type callKind uint8

const (
	otherCall    callKind = iota // it is not among Calls
	transferCall                 // a read or write
	syncCall                     // it needs the device, however fast it is
)

// callTracker follows either the reads or the writes of a directory.
type callTracker struct {
	mu        sync.Mutex
	pending   []time.Time // when the calls in progress began, the oldest first
	completed time.Time   // when a call that needed the device last ended
	count     uint64
	took      time.Duration
}

// call is a system call in progress.
type call struct {
	tracker *callTracker
	kind    callKind
	began   time.Time
}

func (t *callTracker) begin(kind callKind) call {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.pending = append(t.pending, now)
	return call{t, kind, now}
}

func (c call) end() {
	t, took := c.tracker, time.Since(c.began)
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.pending, c.began)
	t.pending = slices.Delete(t.pending, i, i+1)
	if c.kind == syncCall || took >= minDeviceWait {
		t.completed = c.began.Add(took)
	}
	if c.kind != otherCall {
		t.count++
		t.took += took
	}
}

func (t *callTracker) totals() (count uint64, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.count, t.took
}

func (t *callTracker) blocked() (blocked, sinceCompletion time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	sinceCompletion = time.Since(t.completed)
	if len(t.pending) > 0 {
		blocked = min(time.Since(t.pending[0]), sinceCompletion)
	}
	return blocked, sinceCompletion
}
