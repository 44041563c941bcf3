package vfs

import "eggsfs/eggs"

// opens tracks which open(2) has written each version of a file, for fileattr.Open. file.io guards it.
//
// Creating a file counts as a change. Writes through a mapping belong to the handle that the kernel names, which is one
// that has mapped the file. Each truncate(2) is an open of its own.
type opens struct {
	next *eggs.InodeID // receives the id of the next version; may be nil
	last *eggs.InodeID // Handle.firstVersion of the last change; may be nil

	handle *Handle // that has made the last change; may be nil
	shared bool    // another handle has made a change too
}

// changed records a change through a handle, which may be nil.
func (o *opens) changed(h *Handle) {
	isOtherHandle := o.handle != nil && o.handle != h
	o.shared = o.shared || isOtherHandle
	o.handle = h
	if h != nil && h.firstVersion != nil && *h.firstVersion != 0 {
		o.last = h.firstVersion
		return
	}
	if o.next == nil {
		o.next = new(eggs.InodeID)
	}
	o.last = o.next
	if h != nil {
		h.firstVersion = o.next
	}
}

// published records the version that has the changes so far.
func (o *opens) published(id eggs.InodeID) {
	if o.next != nil {
		*o.next = id
		o.next = nil
	}
	if o.handle != nil && !o.shared {
		o.handle.ownVersion = id
	}
}

// continues reports whether one handle has made all changes of a version, and all since.
func (o *opens) continues(version eggs.InodeID) bool {
	return version != 0 && o.handle != nil && !o.shared && o.handle.ownVersion == version
}

// firstOfLast returns the first version with changes of the handle that has made the last change, or 0 if that will be
// the next version.
func (o *opens) firstOfLast() eggs.InodeID {
	if o.last == nil {
		return 0
	}
	return *o.last
}
