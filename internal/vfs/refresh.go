package vfs

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
)

// update makes a node show the newest version of its file. The kernel's pages are dropped before it is told the new
// size: it would show the end of the last page as zeros.
func (fs *FS) update(ctx context.Context, node eggs.InodeID) error {
	if f := fs.inodes.file(node); f != nil {
		if err := f.update(ctx); err != nil || !f.info().ended {
			return err
		}
	}
	if _, changed := fs.inodes.knownVersion(node); !changed {
		return nil
	}
	at, named := fs.names.get(node)
	if !named {
		return nil
	}
	a, err := fs.lookupVersion(ctx, at, node)
	if a != nil {
		fs.recordVersion(node, a.ID, 0)
	}
	return err
}

// recordVersion records the version that the kernel is about to be told of, in the answers to that many lookups.
func (fs *FS) recordVersion(node, id eggs.InodeID, lookups uint64) {
	if fs.inodes.setVersion(node, id, lookups) {
		fs.kernel.InvalidatePages(node)
	}
}

// update adopts the newest version, and has the kernel drop the pages of the old one.
func (f *file) update(ctx context.Context) error {
	err := f.mode().refresh(ctx)
	f.mode().dropStalePages(true)
	return err
}

// advance adopts a newer version. Unless the file is known to be unmapped, it returns instead who may have mapped it.
func (f *changeable) advance(ctx context.Context, unmapped bool) (mappers []uint32, err error) {
	f.io.Lock()
	defer f.io.Unlock()
	s := f.info()
	if f.err != nil || s.unpublished || !s.linked || s.ended {
		return nil, nil
	}
	a, err := f.locate(ctx)
	if a == nil || a.ID == s.id {
		return nil, err
	}
	if mappers = slices.Concat(f.mappers, f.writersNow()); unmapped || len(mappers) == 0 || !f.mappable.Load() {
		f.adopt(a)
		return nil, nil
	}
	return mappers, nil
}

// addMapper remembers a process that has opened the file so that it can map it for writing.
func (f *file) addMapper(thread uint32) {
	pid := f.fs.procs.ProcessOf(thread)
	f.io.Lock()
	defer f.io.Unlock()
	if slices.Contains(f.mappers, pid) {
		return
	}
	if len(f.mappers) == maxWriters {
		f.mappers = slices.DeleteFunc(f.mappers, f.fs.procs.Gone)
	}
	if len(f.mappers) < maxWriters {
		f.mappers = append(f.mappers, pid)
	}
}

// adopt makes a published version the content. io is held.
func (f *changeable) adopt(version *client.Attr) {
	f.inode.pages.stale.Store(true)
	f.body.Reset()
	f.body.SetBase(f.fs.openReader(version.ID), version.Size)
	f.setVersion(version.ID)
	a := *version
	f.adoptAttr(&a)
}

// setVersion records the published version that the content builds on. io is held.
func (f *changeable) setVersion(id eggs.InodeID) {
	t := f.fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	f.id, f.replaces = id, true
}

// setFirst records the first version of the file. io is held.
func (f *file) setFirst(first eggs.InodeID) {
	t := f.fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	f.first = first
}
