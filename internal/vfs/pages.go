package vfs

import "eggsfs/eggs"

// settlePages has the kernel forget pages that are not those of the draft any more. io must not be held: the kernel
// waits for requests that read or write these pages.
func (d *draft) settlePages() {
	if !d.changeable.Load() {
		return
	}
	d.settling.Lock() // who comes second waits, too
	defer d.settling.Unlock()
	if d.stalePages.Swap(false) {
		d.fs.kernel.InvalidatePages(d.node)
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
	d.fs.kernel.StorePage(d.node, size-1, last)
	if d.info() != before { // a change has come between
		d.fs.kernel.InvalidatePages(d.node)
	}
}

// settlePagesSoon is settlePages for a request whose answer the kernel needs before it can drop pages.
func (d *draft) settlePagesSoon() {
	if d.stalePages.Load() {
		go d.settlePages()
	}
}

// mayHaveDirtyPages reports whether the kernel may hold data that a program wrote through a mapping, even in a hole.
func (f *FS) mayHaveDirtyPages(node eggs.InodeID) bool {
	d := f.drafts.node(node)
	return d != nil && d.mappable.Load()
}
