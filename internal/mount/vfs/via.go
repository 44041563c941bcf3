package vfs

import (
	"cmp"
	"errors"
	"slices"

	"eggsfs/eggs"
)

// The name by which a program has reached a file with hard links is its via. It matters for quotas, for the check of
// paths, and for what a lock protects.

// viaOf returns the name by which a home was reached last. It returns any other name, or a home that the kernel does
// not know, as it is.
func (fs *FS) viaOf(at dentry) dentry {
	if at.inAnchor() {
		if via, ok := fs.vias.Peek(at.dir); ok {
			return via
		}
		return cmp.Or(fs.names.info(fs.names.nodeAt(at)).shown, at)
	}
	return at
}

// shownName returns the name by which programs know the file. inodeTable.mu is held.
func (b *binding) shownName() dentry {
	if b.at.inAnchor() {
		return b.via
	}
	return b.at
}

// linkSize is the size with which a link counts in its directory.
type linkSize struct {
	via  dentry
	size int64
}

// resizeLink counts a file with hard links with a size: under the name through which it is written or, if that is gone,
// under the one that was seen last. It precedes a publish, so that the quota of that directory can refuse it. io is
// held.
func (f *file) resizeLink(size int64) error {
	s := f.info()
	if !s.at.inAnchor() {
		return nil
	}
	for _, via := range slices.Compact([]dentry{s.via, f.fs.viaOf(s.at)}) {
		if via.inAnchor() {
			continue
		}
		if f.counted == (linkSize{via, size}) {
			return nil
		}
		f.counted = linkSize{}
		switch err := f.fs.client.ResizeLink(f.fs.ctx, via.dir, via.name, s.at.dir, size); eggs.KindOf(err) {
		case eggs.Conflict, eggs.NotExist:
		case eggs.Indeterminate: // the publish has certainly not happened
			return &eggs.Error{Op: "fuse.publish", Inode: via.dir, Name: via.name, Kind: eggs.Timeout, Err: errResize}
		default:
			if err == nil {
				f.fs.inodes.mu.Lock()
				f.via = via
				f.fs.inodes.mu.Unlock()
				f.counted = linkSize{via, size}
			}
			return err
		}
	}
	return nil
}

var errResize = errors.New("the cluster has not confirmed the new size of the link")

// checkViaLocks fails if this mount has lost locks beside the via of a file with hard links. They may protect the file,
// and the shard fences only changes in their own directory. io is held.
func (f *file) checkViaLocks() error {
	if s := f.info(); s.at.inAnchor() && !s.via.inAnchor() {
		return f.fs.client.CheckLocks(f.fs.ctx, s.via.dir)
	}
	return nil
}

// linkRenamed follows this mount's rename of a name, for which openHomeAt has returned home.
func (fs *FS) linkRenamed(home, from, to dentry) {
	if !home.inAnchor() {
		return
	}
	fs.vias.Add(home.dir, to)
	t := fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.files[home] {
		if f.via == from {
			f.via = to
		}
	}
}
