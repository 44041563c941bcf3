package fuse

import (
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
)

// dirTimes tracks the directories whose times the kernel has not cached.
//
// A close changes the times of its file's directory, which the kernel does not expect. An invalidation also drops the
// directory's mode, so the next path walk costs a GETATTR. But the kernel drops the times by itself after a CREATE, and
// a program that only writes files does not fetch them again. The invalidation is then left out.
//
// A directory that has lost its slot to another one is always invalidated.
type dirTimes struct {
	omitted atomic.Uint64 // counts the invalidations that were left out
	slots   [1 << dirSlotBits]dirSlot
}

// dirSlotBits gives 1,024 slots of 40 bytes: far more than there are directories that are written at once.
const dirSlotBits = 10

type dirSlot struct {
	mu      sync.Mutex
	dir     eggs.InodeID
	dropped bool   // the kernel has no times of dir, and no reply with them is on its way
	shownTo uint32 // the only thread that has got them since they were dropped; 0: several, or unknown ones
	omitted uint64 // dirTimes.omitted after the last omission in this slot, for any directory
}

// attrRequest is a request whose reply may have the attributes of a directory.
type attrRequest struct {
	thread  uint32
	omitted uint64 // dirTimes.omitted before the attributes were read
}

func (t *dirTimes) lock(dir eggs.InodeID) *dirSlot {
	s := &t.slots[slotOf(dir, dirSlotBits)]
	s.mu.Lock()
	return s
}

// begin must be called before a request reads attributes.
func (t *dirTimes) begin(thread uint32) attrRequest { return attrRequest{thread, t.omitted.Load()} }

// show records that a reply has the attributes of an inode, and reports whether the kernel may cache them. It may not
// if an invalidation was left out while they were read.
func (t *dirTimes) show(r attrRequest, id eggs.InodeID) (cacheable bool) {
	if !id.IsDir() {
		return true
	}
	s := t.lock(id)
	defer s.mu.Unlock()
	switch {
	case s.dir != id:
	case s.dropped:
		s.dropped, s.shownTo = false, r.thread
	case s.shownTo != r.thread:
		s.shownTo = 0
	}
	return s.omitted <= r.omitted
}

// created records a successful reply to a thread's CREATE. The kernel has processed that thread's earlier replies, but
// might process another thread's after it has dropped the times.
func (t *dirTimes) created(dir eggs.InodeID, thread uint32) {
	s := t.lock(dir)
	defer s.mu.Unlock()
	if s.dir == dir && thread != 0 && s.shownTo == thread {
		s.dropped = true
	}
}

// forget undoes created, for a reply that has not reached the kernel.
func (t *dirTimes) forget(dir eggs.InodeID) { t.show(attrRequest{}, dir) }

// drop calls invalidate if the kernel may have the times of a directory. invalidate must not wait for a request.
func (t *dirTimes) drop(dir eggs.InodeID, invalidate func()) {
	s := t.lock(dir)
	defer s.mu.Unlock()
	if s.dir == dir && s.dropped {
		s.omitted = t.omitted.Add(1)
		return
	}
	invalidate()
	s.dir, s.dropped = dir, true
}

// InvalidateTimes implements vfs.Kernel.
func (f *fileSystem) InvalidateTimes(dir eggs.InodeID) {
	f.dirTimes.drop(dir, func() { f.invalidateAttr(dir) })
}
