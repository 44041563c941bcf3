package fuse

import (
	"sync"
	"sync/atomic"
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// refused is the reply to a request during shutdown. The kernel gives the same error once the connection has ended.
const refused = gofuse.Status(syscall.ENOTCONN)

// gate admits requests until the shutdown begins, and counts those in progress.
type gate struct {
	mu     sync.Mutex // orders active.Add before active.Wait
	closed atomic.Bool
	active sync.WaitGroup
}

// run handles a request, unless the gate is closed.
func (g *gate) run(request func() gofuse.Status) gofuse.Status {
	g.mu.Lock()
	if g.closed.Load() {
		g.mu.Unlock()
		return refused
	}
	g.active.Add(1)
	g.mu.Unlock()
	defer g.active.Done()
	return request()
}

// close refuses further requests. The channel is closed when those in progress have returned.
func (g *gate) close() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed.Store(true)
	return inBackground(g.active.Wait)
}

// gated passes every request that changes something, or depends on a draft's content, through the gate.
type gated struct {
	gofuse.RawFileSystem
	fs *fileSystem
}

// Read checks the gate after the read, too, because the shutdown does not wait for reads before it frees a draft.
func (g gated) Read(c <-chan struct{}, in *gofuse.ReadIn, buf []byte) (gofuse.ReadResult, gofuse.Status) {
	if g.fs.gate.closed.Load() {
		return nil, refused
	}
	result, st := g.RawFileSystem.Read(c, in, buf)
	if !g.fs.gate.closed.Load() {
		return result, st
	}
	if result != nil {
		result.Done()
	}
	return nil, refused
}

// Lseek checks the gate afterwards, for the same reason.
func (g gated) Lseek(c <-chan struct{}, in *gofuse.LseekIn, out *gofuse.LseekOut) gofuse.Status {
	if st := g.RawFileSystem.Lseek(c, in, out); !g.fs.gate.closed.Load() {
		return st
	}
	return refused
}

// Write admits the kernel's writeback of mapped pages during shutdown, too. No program sees a failure of that.
func (g gated) Write(c <-chan struct{}, in *gofuse.WriteIn, data []byte) (n uint32, st gofuse.Status) {
	write := func() gofuse.Status {
		n, st = g.RawFileSystem.Write(c, in, data)
		return st
	}
	if in.WriteFlags&gofuse.WRITE_CACHE == 0 {
		st = g.fs.gate.run(write)
	} else if h := g.fs.handles.get(in.Fh); !write().Ok() && h != nil && h.draft != nil {
		h.draft.reportLoss("write back mapped pages of", syscall.Errno(st))
	}
	return n, st
}

// Flush is refused during shutdown: a file that lacks a refused write must not be published as complete.
func (g gated) Flush(c <-chan struct{}, in *gofuse.FlushIn) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Flush(c, in) })
}

// Release is dropped during shutdown for the same reason. The shutdown ends the draft.
func (g gated) Release(c <-chan struct{}, in *gofuse.ReleaseIn) {
	g.fs.gate.run(func() gofuse.Status {
		g.RawFileSystem.Release(c, in)
		return gofuse.OK
	})
}

func (g gated) Open(c <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Open(c, in, out) })
}

func (g gated) Create(c <-chan struct{}, in *gofuse.CreateIn, name string, out *gofuse.CreateOut) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Create(c, in, name, out) })
}

func (g gated) Fsync(c <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Fsync(c, in) })
}

func (g gated) FsyncDir(c <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.FsyncDir(c, in) })
}

func (g gated) Fallocate(c <-chan struct{}, in *gofuse.FallocateIn) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Fallocate(c, in) })
}

func (g gated) SetAttr(c <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.SetAttr(c, in, out) })
}

func (g gated) SetXAttr(c <-chan struct{}, in *gofuse.SetXAttrIn, name string, value []byte) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.SetXAttr(c, in, name, value) })
}

func (g gated) RemoveXAttr(c <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.RemoveXAttr(c, in, name) })
}

func (g gated) Mkdir(c <-chan struct{}, in *gofuse.MkdirIn, name string, out *gofuse.EntryOut) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Mkdir(c, in, name, out) })
}

func (g gated) Mknod(c <-chan struct{}, in *gofuse.MknodIn, name string, out *gofuse.EntryOut) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Mknod(c, in, name, out) })
}

func (g gated) Symlink(
	c <-chan struct{}, in *gofuse.InHeader, target, name string, out *gofuse.EntryOut,
) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Symlink(c, in, target, name, out) })
}

func (g gated) Unlink(c <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Unlink(c, in, name) })
}

func (g gated) Rmdir(c <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Rmdir(c, in, name) })
}

func (g gated) Rename(c <-chan struct{}, in *gofuse.RenameIn, oldName, newName string) gofuse.Status {
	return g.fs.gate.run(func() gofuse.Status { return g.RawFileSystem.Rename(c, in, oldName, newName) })
}
