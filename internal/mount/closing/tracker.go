// Package closing finds out who still writes an open file. It knows no cluster, name or lease.
//
// The kernel sends FLUSH at every close(2) of every duplicate of a descriptor, and RELEASE after the last one,
// asynchronously. So only /proc tells whether a close is the last one (procfs.Inspector.Inspect). Where nothing can be
// known, as of another pid namespace, every close counts as the last one of its handle.
package closing

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/internal/mount/procfs"
)

// startTime is longer than a process takes to start a program on a busy machine. It delays only the close of an empty
// file, which a child that is starting may be meant to fill, and a close whose search such a child blocks.
const startTime = 500 * time.Millisecond

// Event is what happens to an open file.
type Event uint8

// The events. Those before None are the columns of the publishing rule.
const (
	Write     Event = iota // its content changes
	Truncate               // it is truncated to nothing
	Close                  // a writer closes it, and others have it open still
	Crash                  // a writer is killed or faults; SIGINT, SIGTERM and the like only ask it to end
	LastClose              // the last writer closes it
	Release                // a process that never wrote closes it last, or RELEASE comes without a FLUSH
	None                   // a later close or the RELEASE decides
	AskAgain               // the answer will be known in a moment
)

// Processes inspects the processes that use the mount. procfs.Inspector implements it and documents the methods.
type Processes interface {
	ProcessOf(thread uint32) uint32
	SameProcess(a, b uint32) bool
	Gone(pid uint32) bool
	Forks() uint64
	Inspect(c procfs.Close) procfs.CloseInfo
}

// Tracker has the handles H whose close may publish a file, and their processes. The caller serializes all calls,
// except those of AddMapper, OnlyMapped, Writers and Mappers.
type Tracker[H comparable] struct {
	procs       Processes
	handles     []*handle[H] // until their RELEASE
	opener      uint32       // the process that opened the file first
	forksAtOpen uint64
	thread      uint32   // that wrote last
	holders     []uint32 // children that were found to hold it open
	mayBeMapped bool
	onlyMapped  atomic.Bool

	mu      sync.Mutex
	writers []uint32 // processes that wrote, the opener first
	mappers []uint32 // processes that have opened it as a changeable file for reading and writing
}

type handle[H any] struct {
	id      H
	thread  uint32 // that opened it
	closed  bool   // as far as FLUSH can tell
	flushed bool
	left    bool // its opener has closed it, but a child may hold it still
}

// New returns the tracker of a file that nobody writes.
func New[H comparable](p Processes) Tracker[H] { return Tracker[H]{procs: p} }

// SetOpener records the thread that opens the file first, if that is for writing. It precedes all other calls.
func (t *Tracker[H]) SetOpener(thread uint32) {
	t.opener, t.thread, t.forksAtOpen = t.procs.ProcessOf(thread), thread, t.procs.Forks()
	t.writers = []uint32{t.opener}
}

// find returns the record of a handle, or one that does not count.
func (t *Tracker[H]) find(id H) (h *handle[H], known bool) {
	if i := slices.IndexFunc(t.handles, func(h *handle[H]) bool { return h.id == id }); i >= 0 {
		return t.handles[i], true
	}
	return &handle[H]{id: id}, false
}

// Opened counts a handle that a thread has opened, also again after its close. It reports whether the handle is new.
func (t *Tracker[H]) Opened(id H, thread uint32) bool {
	h, known := t.find(id)
	h.thread, h.closed = thread, false
	if !known {
		t.Unmapped()
		t.handles = append(t.handles, h)
	}
	return !known
}

// Wrote records a thread that changes the content.
func (t *Tracker[H]) Wrote(thread uint32) {
	if thread != t.thread {
		t.thread = thread
		t.addProcess(&t.writers, thread)
	}
}

// AddMapper records a thread that can map the file for writing.
func (t *Tracker[H]) AddMapper(thread uint32) { t.addProcess(&t.mappers, thread) }

func (t *Tracker[H]) addProcess(list *[]uint32, thread uint32) {
	pid := t.procs.ProcessOf(thread)
	t.mu.Lock()
	defer t.mu.Unlock()
	*list = WithProcess(t.procs, *list, pid)
}

// MayBeMapped records a read or an extension, without which no mapping is written. A mapping holds a write-once file.
func (t *Tracker[H]) MayBeMapped() { t.mayBeMapped = true }

// Flushed returns the event of a close(2) of a file with unpublished content, which Crash precedes if crashed is set. c
// lacks what the tracker knows. waited is how long the caller has been asking.
//
// Each program's close publishes a changeable file, which others may keep open or mapped for days. A killed writer is
// no exception, since a local disk keeps what was written, too.
func (t *Tracker[H]) Flushed(id H, c procfs.Close, changeable bool, waited time.Duration) (e Event, crashed bool) {
	h, _ := t.find(id)
	h.flushed = true
	c.Opener, c.ForksAtOpen, c.Writers, c.Holders = t.opener, t.forksAtOpen, t.Writers(), t.holders
	c.Mapped = t.mayBeMapped && !changeable
	info := t.procs.Inspect(c)
	if info.Child != 0 {
		t.holders = WithProcess(t.procs, t.holders, info.Child)
	}
	switch {
	case info.Retry && waited < startTime:
		return AskAgain, false
	case info.Held == procfs.Unknown:
		return None, false
	}
	for _, other := range t.handles {
		// An earlier close could not tell that it was its opener's last, if that held the file through another handle.
		mayHaveLeft := info.Held == procfs.Another || info.Held != procfs.Itself && other != h
		if mayHaveLeft && !other.closed && other.flushed {
			other.left = other.left || t.procs.SameProcess(other.thread, c.PID)
		}
		if info.Held == procfs.Nobody && (other == h || other.left && !changeable) {
			t.Closed(other.id)
		}
	}
	if !changeable {
		othersOpen := slices.ContainsFunc(t.handles, func(h *handle[H]) bool { return !h.flushed })
		t.onlyMapped.Store(info.OnlyMapped && !othersOpen)
		return t.writeOnceEvent(info), info.By == procfs.ByCrashed
	}
	isRedirection := info.Held == procfs.Itself && c.Empty // a shell has truncated it, and closes a duplicate
	if info.Held != procfs.Nobody && (info.By == procfs.ByOther || len(t.handles) < 2 || isRedirection) {
		return None, false
	}
	return LastClose, false
}

func (t *Tracker[H]) writeOnceEvent(info procfs.CloseInfo) Event {
	wrote, free, unclosed := info.By == procfs.ByWriter, info.Held == procfs.Nobody, t.Unclosed()
	switch {
	case free && unclosed == 0 && wrote:
		return LastClose
	case free && unclosed == 0:
		return Release
	case wrote && (free || info.Held != procfs.Itself && unclosed > 1):
		return Close
	}
	return None
}

// OnlyMapped reports whether nothing but a mapping held a write-once file at its last close.
func (t *Tracker[H]) OnlyMapped() bool { return t.onlyMapped.Load() }

// Unmapped clears OnlyMapped.
func (t *Tracker[H]) Unmapped() { t.onlyMapped.Store(false) }

// Closed is Flushed for a file that has nothing to publish.
func (t *Tracker[H]) Closed(id H) {
	h, _ := t.find(id)
	h.closed, h.flushed, h.left = true, true, false
}

// Released ends a handle, and returns the event. changed: it has made unpublished changes to a changeable file.
func (t *Tracker[H]) Released(id H, changed bool) Event {
	t.handles = slices.DeleteFunc(t.handles, func(h *handle[H]) bool { return h.id == id })
	if changed || t.Unclosed() == 0 {
		return Release
	}
	return None
}

// Handles returns how many handles are not released.
func (t *Tracker[H]) Handles() int { return len(t.handles) }

// Unclosed returns how many handles are not closed.
func (t *Tracker[H]) Unclosed() (n int) {
	t.AnyUnclosed(func(H) bool { n++; return false })
	return n
}

// Any reports whether a handle matches that is not released.
func (t *Tracker[H]) Any(match func(H) bool) bool {
	return slices.ContainsFunc(t.handles, func(h *handle[H]) bool { return match(h.id) })
}

// AnyUnclosed reports whether a handle matches that is not closed.
func (t *Tracker[H]) AnyUnclosed(match func(H) bool) bool {
	return slices.ContainsFunc(t.handles, func(h *handle[H]) bool { return !h.closed && match(h.id) })
}

// LastThread returns the thread that wrote last.
func (t *Tracker[H]) LastThread() uint32 { return t.thread }

// Users returns Writers, and the threads that opened the handles: a child that wrote through one may have exited.
func (t *Tracker[H]) Users() []uint32 {
	users := t.Writers()
	for _, h := range t.handles {
		users = append(users, h.thread)
	}
	return users
}

// Writers returns the processes that wrote, the opener first.
func (t *Tracker[H]) Writers() []uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.writers)
}

// Mappers returns the processes that may have mapped the file.
func (t *Tracker[H]) Mappers() []uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Concat(t.mappers, t.writers)
}
