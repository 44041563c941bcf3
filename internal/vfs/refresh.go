package vfs

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
)

// catchUp has a node show the newest version of its file. The kernel's pages go before it is told the new size: it
// would show the end of the last page as zeros.
func (f *FS) catchUp(ctx context.Context, node eggs.InodeID) error {
	if d := f.drafts.node(node); d != nil {
		if err := d.catchUp(ctx); err != nil || !d.info().ended {
			return err
		}
	}
	if _, changed := f.versions.known(node); !changed {
		return nil
	}
	at, named := f.names.get(node)
	if !named {
		return nil
	}
	a, err := f.lookupVersion(ctx, at, node)
	if a != nil {
		f.noteVersion(node, a.ID, 0)
	}
	return err
}

// noteVersion notes the version that the kernel is about to be told of, in the answers to so many look-ups.
func (f *FS) noteVersion(node, id eggs.InodeID, lookups uint64) {
	if f.versions.note(node, id, lookups) && f.drafts.node(node) == nil && f.openFiles.named(node) != nil {
		f.kernel.InvalidatePages(node) // it was opened as a write-once file
	}
}

// found brings a draft up to date of whose file a look-up has found a version.
func (d *draft) found(ctx context.Context, at dentry, version *client.Attr) error {
	if version.First != 0 && version.ID != d.info().id { // another mount may know of a policy that is new here
		if _, _, err := d.fs.isChangeable(ctx, d.node, true); err != nil {
			return err
		}
	}
	if err := d.seenAt(ctx, at); err != nil {
		return err
	}
	return d.catchUp(ctx)
}

func (d *draft) catchUp(ctx context.Context) error {
	defer d.settlePages()
	return d.refresh(ctx)
}

// refresh makes the newest version the content of a changeable file without changes. A file that a program may write to
// by a mapping stays as it is: its pages are parts of the version that it began with.
func (d *draft) refresh(ctx context.Context) error {
	if !d.changeable.Load() {
		return nil
	}
	mappers, err := d.advance(ctx, false)
	if len(mappers) > 0 && !d.fs.procs.Mapped(mappers, uint64(d.node)) { // without io: a mapper may be waiting for it
		_, err = d.advance(ctx, true)
	}
	return err
}

// advance adopts a newer version. Unless the file is known to be unmapped, it returns instead who may have mapped it.
func (d *draft) advance(ctx context.Context, unmapped bool) (mappers []uint32, err error) {
	d.io.Lock()
	defer d.io.Unlock()
	s := d.info()
	if d.err != nil || s.unpublished || !s.linked || s.ended {
		return nil, nil
	}
	a, err := d.locate(ctx)
	if a == nil || a.ID == s.id {
		return nil, err
	}
	if mappers = slices.Concat(d.mappers, d.writersNow()); unmapped || len(mappers) == 0 || !d.mappable.Load() {
		d.adopt(a)
		return nil, nil
	}
	return mappers, nil
}

// addMapper remembers a process that has opened the file so that it can map it for writing.
func (d *draft) addMapper(thread uint32) {
	pid := d.fs.procs.ProcessOf(thread)
	d.io.Lock()
	defer d.io.Unlock()
	if slices.Contains(d.mappers, pid) {
		return
	}
	if len(d.mappers) == maxWriters {
		d.mappers = slices.DeleteFunc(d.mappers, d.fs.procs.Gone)
	}
	if len(d.mappers) < maxWriters {
		d.mappers = append(d.mappers, pid)
	}
}

// adopt makes a published version the content. io is held.
func (d *draft) adopt(version *client.Attr) {
	d.stalePages.Store(true)
	d.body.Reset()
	d.body.SetBase(d.fs.openReader(version.ID), version.Size)
	d.setVersion(version.ID)
	a := *version
	d.adoptAttr(&a)
}

// setVersion notes the published version that the content builds on. io is held.
func (d *draft) setVersion(id eggs.InodeID) {
	ds := d.fs.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d.id, d.replaces = id, true
}

// setFirst notes of which file the content is a version. io is held.
func (d *draft) setFirst(first eggs.InodeID) {
	ds := d.fs.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d.first = first
}
