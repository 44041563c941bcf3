package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// discardedFile describes a write-once file whose node has never become a version: a later replacement has won, or the
// file was sent again under another id. A lookup may have found the node just before the file ended. The kernel repeats
// a call only once after ESTALE, and open(O_TRUNC) needs that retry for itself. So the node keeps its attributes and
// its name until the kernel forgets it.
type discardedFile struct {
	attr client.Attr
	at   dentry
}

// asDiscarded returns what remains if the file ends now, which is nil for any other kind of file. io is held.
func (f *file) asDiscarded() *discardedFile {
	s := f.info()
	nodeIsVersion := s.id != 0 && !f.nodeUnused
	if nodeIsVersion || s.pending || !s.replaces || f.isChangeable() {
		return nil
	}
	return &discardedFile{f.currentAttr(), s.at}
}

func (t *inodeTable) discarded(node eggs.InodeID) *discardedFile {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if n := t.byNode[node]; n != nil {
		return n.discarded
	}
	return nil
}

// statClosed returns the attributes of a node that has no open file.
func (fs *FS) statClosed(ctx context.Context, node eggs.InodeID) (client.Attr, error) {
	a, err := fs.client.Stat(ctx, fs.inodes.versionOf(node))
	if eggs.KindOf(err) == eggs.NotExist {
		if d := fs.inodes.discarded(node); d != nil {
			return d.attr, nil
		}
	}
	return a, err
}
