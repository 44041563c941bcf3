package fuse

import (
	"log/slog"
	"sync"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/vfs"
)

// passthrough lets the kernel read cached copies on the local disk directly.
//
// While a node is read so, the kernel refuses every other way to open it. A node is read so only when nobody else has
// it open, and then until all have closed it. Whoever opens the file for writing meanwhile gets another node (package
// nodes). Through the first one, a shared mapping would write to the copy.
//
// Whoever opens it by /proc/PID/fd has no name to look up, and gets the first node. All but mappings go through the
// daemon then. A write to the copy through a mapping is noticed when the file is opened next.
type passthrough struct {
	server *gofuse.Server // nil: passthrough is off
	log    *slog.Logger

	mu    sync.Mutex
	nodes map[uint64]*openNode
}

// openNode is a node of the kernel that is open.
type openNode struct {
	handles int
	backing int32        // the kernel's number of the copy, or 0; it changes only while there is one handle, or none
	content eggs.InodeID // whose copy that is
}

// begin counts a handle before it is opened, so that nobody else changes how the node is read. It reports whether
// the kernel reads a copy.
func (p *passthrough) begin(node uint64) (backed bool) {
	if p.server == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.nodes[node]
	if n == nil {
		n = &openNode{}
		p.nodes[node] = n
	}
	n.handles++
	return n.backing != 0
}

// end takes a handle away.
func (p *passthrough) end(node uint64) {
	if p.server == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.nodes[node]
	if n == nil {
		return
	}
	if n.handles--; n.handles > 0 {
		return
	}
	delete(p.nodes, node)
	if n.backing != 0 {
		if errno := p.server.UnregisterBackingFd(n.backing); errno != 0 {
			p.log.Warn("the kernel keeps a copy open", "err", errno)
		}
	}
}

// opened decides how the kernel reads an open file that begin has counted.
func (p *passthrough) opened(node uint64, flags uint32, h *vfs.Handle, out *gofuse.OpenOut) {
	if p.server == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.nodes[node]
	content, _ := h.Cached()
	if n.backing == 0 && !p.register(n, node, flags, h) {
		return
	}
	out.BackingID, out.OpenFlags = n.backing, gofuse.FOPEN_PASSTHROUGH
	switch {
	case content != n.content: // another version: read and written through the daemon
		out.OpenFlags |= gofuse.FOPEN_DIRECT_IO
		h.SetDirectIO()
	case flags&unix.O_DIRECT != 0:
		out.OpenFlags |= gofuse.FOPEN_DIRECT_IO
	default:
		h.SetBacked()
	}
}

// register gives the kernel a copy, if there is one that may be read without a check. mu is held. With O_DIRECT the
// disk would want reads to be aligned, and a mount does not.
func (p *passthrough) register(n *openNode, node uint64, flags uint32, h *vfs.Handle) bool {
	content, cached := h.Cached()
	if n.handles > 1 || cached == nil || h.DirectIO() ||
		flags&unix.O_DIRECT != 0 || nodes.IsTwin(eggs.InodeID(node)) {
		return false
	}
	file := cached.Trusted()
	if file == nil {
		return false
	}
	id, errno := p.server.RegisterBackingFd(&gofuse.BackingMap{Fd: int32(file.Fd())})
	if errno != 0 { // not root, an old kernel, or a disk that is stacked on others itself
		p.log.Debug("the daemon reads a copy, and not the kernel", "err", errno)
		return false
	}
	n.backing, n.content = id, content
	return true
}
