package vfs

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
)

// firstLink is a request that gives a file its anchor and its second name. Locks could not move to the anchor between
// the two, so the file must have none, and new ones wait.
type firstLink struct {
	at    dentry
	files []eggs.InodeID
	done  chan struct{}
}

// holdBack makes this mount's locks on a file without an anchor wait until resume is called. It does not if the file is
// open, since it may have some, nor on a soft mount, whose request may take effect after it has timed out.
func (t *locks) holdBack(node eggs.InodeID, at dentry, a *client.Attr) (resume func(), held bool) {
	if a.Anchor != 0 || t.fs.client.Timeout() < client.NoTimeout {
		return func() {}, false
	}
	l := &firstLink{at, []eggs.InodeID{a.ID, nodeOf(a)}, make(chan struct{})}
	t.firstLinks.Store(l, nil) // before the check, so that no open(2) comes between
	resume = func() {
		t.firstLinks.Delete(l)
		close(l.done)
	}
	if all := t.fs.inodes; all.isOpenAt(at, at) || all.openName(node) != nil || all.file(node) != nil {
		resume()
		return func() {}, false
	}
	return resume, true
}

// awaitFirstLink waits while the locks of a handle are held back.
func (t *locks) awaitFirstLink(ctx context.Context, h *Handle) error {
	for key := range t.firstLinks.Range {
		l := key.(*firstLink)
		linked := func(id eggs.InodeID) bool { return slices.Contains(l.files, id) }
		if !slices.Contains(t.fs.inodes.namesOf(h), l.at) && !slices.ContainsFunc(h.fileIDs(), linked) {
			continue
		}
		select {
		case <-l.done:
		case <-ctx.Done():
			return eggs.Canceled
		}
	}
	return nil
}
