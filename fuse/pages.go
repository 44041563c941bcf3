package fuse

import (
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/eggs"
)

// settlePages has the kernel forget pages that are not those of the draft any more. io must not be held: the kernel
// waits for requests that read or write these pages.
func (d *draft) settlePages() {
	if !d.changeable.Load() {
		return
	}
	d.settling.Lock() // who comes second waits, too
	defer d.settling.Unlock()
	if d.stalePages.Swap(false) {
		d.fs.dropPages(d.node)
		d.drops.Add(1)
		d.untold.Store(true)
	}
}

// tellSize has the kernel take the size of a file that has grown, by giving it the last byte. It passes an answer on to
// stat(2) without heeding it, when it has dropped pages since the question. A mapping of that size would end in SIGBUS.
func (d *draft) tellSize(size int64) {
	d.settling.Lock()
	defer d.settling.Unlock()
	before, last := d.info(), make([]byte, 1)
	if size == 0 || before.unpublished || before.ended || d.stalePages.Load() {
		return
	}
	if n, err := d.read(last, size-1, false); n == 0 || err != nil || d.info() != before {
		return
	}
	d.fs.server.InodeNotifyStoreCache(d.fs.node(d.node), size-1, last) // it fails for a node that is forgotten
	if d.info() != before {                                            // a change has come between
		d.fs.dropPages(d.node)
	}
}

// settlePagesSoon is settlePages for a request whose answer the kernel needs before it can drop pages.
func (d *draft) settlePagesSoon() {
	if d.stalePages.Load() {
		go d.settlePages()
	}
}

// nodesOf returns the nodes under which the kernel may have pages of a file.
func (f *fileSystem) nodesOf(id eggs.InodeID) []uint64 {
	nodes := []uint64{f.node(id)}
	if second := secondNode(nodes[0]); f.passthrough.server != nil && isSecondNode(second) {
		nodes = append(nodes, second)
	}
	return nodes
}

func (f *fileSystem) dropPages(id eggs.InodeID) {
	if f.server == nil {
		return
	}
	for _, node := range f.nodesOf(id) {
		st := f.server.InodeNotify(node, 0, 0)
		if !st.Ok() && st != gofuse.ENOENT && st != gofuse.Status(syscall.ENODEV) {
			f.log.Warn("the kernel may show an old version", "inode", id, "err", st)
		}
	}
}
