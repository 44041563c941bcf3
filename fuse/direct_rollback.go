package fuse

import (
	"sync"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/internal/mount/procfs"
)

// rollbackGuard recognizes the truncation with which the kernel follows a failed direct write that would have
// extended the file. That is a write with O_DIRECT, or an asynchronous one through a handle that bypasses the page
// cache. The kernel truncates to the size that it has cached, which would cut off what other mounts have written beyond
// it. The request is the same as that of ftruncate(2), so the guard asks which call the thread is in.
//
// If that is hidden, it goes by the order of requests: the writing thread holds the inode's lock until its truncation
// is answered, so no other write or truncation comes in between. A failed write within the cached size is followed by
// none. The thread's own ftruncate(2) is then taken for the kernel's, once, and fails with EAGAIN.
type rollbackGuard struct {
	mu         sync.Mutex
	usesDirect bool // the handle bypasses the page cache, or has had O_DIRECT
	last       lastWrite
}

// lastWrite is the last change through a handle. It is zero if that has succeeded, or is a truncation.
type lastWrite struct {
	hasFailed, hadODirect bool
	thread                uint32 // 0 for all threads of other pid namespaces
}

// newRollbackGuard returns nil for a handle that cannot write.
func newRollbackGuard(openFlags uint32, bypassesCache bool) *rollbackGuard {
	if openFlags&unix.O_ACCMODE == unix.O_RDONLY {
		return nil
	}
	return &rollbackGuard{usesDirect: bypassesCache || openFlags&unix.O_DIRECT != 0}
}

// beginWrite precedes a write that is no writeback, since a killed writer gets its error before the handler returns.
// flags are those of the descriptor, which fcntl(2) can change. g may be nil.
func (g *rollbackGuard) beginWrite(thread, flags uint32) {
	if g == nil {
		return
	}
	isDirect := flags&unix.O_DIRECT != 0
	g.mu.Lock()
	defer g.mu.Unlock()
	g.usesDirect = g.usesDirect || isDirect
	g.last = lastWrite{hasFailed: true, hadODirect: isDirect, thread: thread}
}

// succeeded follows such a write if it has. g may be nil.
func (g *rollbackGuard) succeeded() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.last = lastWrite{}
}

// checkTruncation refuses a truncation through the handle that is the kernel's own. The kernel ignores the error.
// g may be nil.
func (g *rollbackGuard) checkTruncation(thread uint32) gofuse.Status {
	if g == nil {
		return gofuse.OK
	}
	g.mu.Lock()
	usesDirect, last := g.usesDirect, g.last
	g.last = lastWrite{}
	g.mu.Unlock()
	if !usesDirect {
		return gofuse.OK
	}
	isRollback, known := procfs.InWrite(thread) // a write can also fail without a request, as with EFAULT
	if !known {
		wasDirect := last.hadODirect || procfs.IsRingWorker(thread)
		isRollback = last.hasFailed && last.thread == thread && wasDirect
	}
	if isRollback {
		return gofuse.EAGAIN
	}
	return gofuse.OK
}
