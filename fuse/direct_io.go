package fuse

import (
	"sync"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/vfs"
)

// openForExec is the flag that the kernel adds when it opens a program to run it.
const openForExec = 0x20

// mayBypass reports whether an open should bypass the page cache.
func (f *fileSystem) mayBypass(in *gofuse.InHeader, flags uint32, h *vfs.Handle) bool {
	// Each request of a synchronous direct write would be synced, and a changeable file published in the middle of it.
	syncs := flags&unix.O_ACCMODE != unix.O_RDONLY && (flags&unix.O_DSYNC != 0 || f.config.Sync)
	switch {
	case syncs || flags&(openForExec|unix.O_DIRECT) != 0:
		return false
	case h.AppendsToChangeable(): // the kernel then sends each call whole, if it fits into a request
		return true
	case !f.config.DirectIO:
		return false
	}
	forRing, known := procfs.InRing(in.Pid) // a positionGuard must see the program's calls
	return known && !forRing
}

// positionGuard refuses the requests that io_uring repeats by mistake.
//
// With FOPEN_DIRECT_IO, recent kernels do not advance the position of an asynchronous request. Writes at the current
// position then overwrite each other, and a short read is continued with the same bytes again. Both succeed, and look
// like requests with an explicit offset. So no request may return into the last contiguous run of requests if one of
// the two is io_uring's. A short read then ends where it should.
type positionGuard struct {
	logged   sync.Once
	mu       sync.Mutex
	from, to uint64 // the run
	writes   bool   // it consists of writes
	thread   uint32 // of its last request
	byWorker bool   // that thread writes for io_uring; it may have ended by the next request
}

// newPositionGuard returns nil for a handle that needs none. Vendors backport changes of FUSE, so Config.DirectIO
// trusts no version.
func (f *fileSystem) newPositionGuard(h *vfs.Handle) *positionGuard {
	if h.IsUncached() && (f.config.DirectIO || f.kernel.losesPositions()) {
		return &positionGuard{}
	}
	return nil
}

// admit reports whether a direct request of n bytes may be served, and then records it.
func (g *positionGuard) admit(thread uint32, writes bool, off uint64, n int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if writes == g.writes && g.from <= off && off < g.to {
		if forRing, _ := procfs.InRing(thread); forRing || g.byWorker {
			return false
		}
	}
	if off != g.to || writes != g.writes {
		g.from = off
	}
	if thread != g.thread || writes != g.writes {
		g.byWorker = writes && procfs.IsRingWorker(thread)
	}
	g.to, g.writes, g.thread = off+uint64(n), writes, thread
	return true
}

// shorten follows a read that has found the end of the file, which may grow. g may be nil.
func (g *positionGuard) shorten(asked, end uint64) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.to == asked {
		g.to = end
	}
}

// checkPosition precedes a read or write that is not for the page cache.
func (f *fileSystem) checkPosition(in *gofuse.InHeader, h handle, writes bool, off uint64, n int) error {
	if h.position == nil || h.position.admit(in.Pid, writes, off, n) {
		return nil
	}
	h.position.logged.Do(func() {
		path, _ := f.pathOf(in.NodeId)
		f.log.Warn("io_uring has repeated a position in a file that bypasses the page cache, and gets EOPNOTSUPP "+
			"unless it was at the end: see the reference of file semantics", "path", path, "offset", off)
	})
	return eggs.Unsupported
}

// beginDirectRead precedes a read that is not for the page cache.
func (f *fileSystem) beginDirectRead(cancel <-chan struct{}, in *gofuse.ReadIn, h handle) error {
	if err := f.checkPosition(&in.InHeader, h, false, in.Offset, int(in.Size)); err != nil {
		return err
	}
	if !h.file.NeedsRefresh(int64(in.Offset) + int64(in.Size)) {
		return nil
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	return h.file.Refresh(ctx)
}
