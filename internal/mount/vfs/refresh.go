package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
	"eggsfs/internal/mount/pagecache"
)

// update makes a node show the newest version of its file. The kernel's pages are dropped before it is told the new
// size: it would show the end of the last page as zeros.
func (fs *FS) update(ctx context.Context, node eggs.InodeID) error {
	if f := fs.inodes.file(node); f != nil {
		if err := f.update(ctx); err != nil || !f.info().ended {
			return err
		}
	}
	if fs.inodes.get(node).version == 0 && !fs.mayHaveMissedVersion(node) {
		return nil
	}
	at, named := fs.names.get(node)
	if !named {
		return nil
	}
	a, err := fs.lookupVersion(ctx, at, fs.inodes.firstOf(node))
	if a == nil && err == nil && fs.mayHaveMissedVersion(node) {
		a, err = fs.followRename(ctx, node, at)
	}
	if a != nil && fs.inodes.setVersion(node, a.ID) {
		fs.Pages().Drop(node)
	}
	return err
}

// showVersion counts the answer to a lookup that found a version under a name, and returns its node, or 0:
// see inodeTable.show.
func (fs *FS) showVersion(version *client.Attr, at dentry, twin eggs.InodeID) eggs.InodeID {
	node, staleReaders := fs.inodes.show(version, at, fs.viaOf(at), twin)
	if staleReaders {
		fs.Pages().Drop(node)
	}
	return node
}

// update adopts the newest version, and has the kernel drop the pages of the old one.
func (f *file) update(ctx context.Context) error {
	if f.fs.inodes.hasPlaceholder(f.node) {
		return f.updatePlaceholder(ctx)
	}
	err := f.refresh(ctx)
	f.settle(pagecache.Stat)
	return err
}

// refresh adopts the newest version of a changeable file. It leaves a file with changes alone. io must not be held.
func (f *file) refresh(ctx context.Context) error { return f.advanceUnmapped(ctx, false) }

// catchUpToOpen makes a changeable file show what other mounts have published, even beside unpublished changes. It
// gives open(2) its close-to-open consistency. The caller drops the stale pages.
func (f *file) catchUpToOpen(ctx context.Context) error { return f.advanceUnmapped(ctx, true) }

// advanceUnmapped is advance, unless a program has mapped the file for writing: its pages are parts of the version that
// it began with.
func (f *file) advanceUnmapped(ctx context.Context, replay bool) error {
	if !f.isChangeable() {
		return nil
	}
	mappers, err := f.advance(ctx, false, replay)
	// Without io: a mapper may be waiting for it.
	if len(mappers) > 0 && !f.fs.procs.Mapped(mappers, f.ino()) {
		_, err = f.advance(ctx, true, replay)
	}
	return err
}

// mayReplayEarly reports whether the unpublished changes will be merged with any other version, so that this can be
// done before their publish. A file that began empty may turn out to replace it. A lock has its own rules, except for
// appends. io is held.
func (f *file) mayReplayEarly() bool {
	merges := f.changes.OnlyAppends() || !f.changes.BeganEmpty() || f.lease.Is(leasing.InPlace) && f.mergesExactly()
	exceptsLock := f.changes.OnlyAppends() || !f.reliesOnLock()
	return merges && exceptsLock && f.changes.Exact() && len(f.commits.indeterminate) == 0
}

// reliesOnLock reports whether the file is locked, or was while it had its unpublished changes. io is held.
func (f *file) reliesOnLock() bool { return f.locking.lockedChange || f.isLocked() }

// advance adopts a newer version. With replay it also moves unpublished changes there. Unless the file is known to be
// unmapped, it returns instead who may have mapped it.
func (f *file) advance(ctx context.Context, unmapped, replay bool) (mappers []uint32, err error) {
	if replay || !f.info().unpublished {
		f.io.Lock()
	} else if !f.io.TryLock() { // stat(2) and lookups do not wait for an upload
		return nil, nil
	}
	defer f.io.Unlock()
	if !f.isChangeable() {
		return nil, nil
	}
	if !f.state.unpublished() {
		if err := f.recoverName(); err != nil {
			return nil, err
		}
	}
	if competes, err := f.competes(ctx); competes || err != nil {
		return nil, err
	}
	s := f.info()
	keepsChanges := s.unpublished && !(replay && f.mayReplayEarly())
	if f.err != nil || keepsChanges || !s.HasName() || s.ended || s.id == 0 {
		return nil, nil
	}
	a, err := f.locate(ctx)
	if a == nil || a.ID == s.id {
		f.others.declined = 0
		return nil, err
	}
	if keeps, err := f.keepsVersion(a); keeps || err != nil {
		return nil, err
	}
	if mappers = f.writers.Mappers(); !unmapped && len(mappers) > 0 && f.pages.Mappable() {
		return mappers, nil
	}
	if s.unpublished && f.reliesOnLock() && !f.sharesLocksWith(a) { // the publish reports the conflict
		return nil, nil
	}
	if s.unpublished {
		return nil, f.rebase(a, false)
	}
	mayStillReplace := f.lease.Is(leasing.Undecided) && f.lease.HasRivals()
	f.follow(a, f.isLocked())
	if mayStillReplace {
		f.lease.SetStage(leasing.Undecided)
	}
	return nil, nil
}

// adopt makes a published version the content. io is held.
func (f *file) adopt(version *client.Attr) {
	if f.id == 0 {
		f.setFirst(nodeOf(version))
		f.fs.names.put(f.node, f.info().at)
	}
	defer f.contentMoved(f.body.Size())
	f.lease.SetStage(leasing.InPlace)
	f.body.Reset()
	f.body.SetBase(f.fs.openReader(version.ID, f.user), version.Size)
	f.setVersion(version)
	a := *version
	f.adoptAttr(&a)
}

// setVersion records the published version that the content builds on. io is held.
func (f *file) setVersion(version *client.Attr) {
	f.setLineage(version.Lineage)
	f.others.declined, f.counted = 0, linkSize{} // the version's publisher may have resized the link
	if version.Anchor != 0 && f.id == 0 {        // a new file joins another mount's, which is linked by now
		f.moveHome(homeOf(version, dentry{}))
	}
	t := f.fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	f.id = version.ID
	f.claim.On(claim.Join)
}

// lineage returns that of the version that the content builds on.
func (f *file) lineage() client.Lineage {
	f.meta.Lock()
	defer f.meta.Unlock()
	return f.attr.Lineage
}

func (f *file) setLineage(l client.Lineage) {
	f.meta.Lock()
	defer f.meta.Unlock()
	f.attr.Lineage = l
}

// setFirst records the first version of the file. If that is another mount's, which has created the file at the same
// time, lookups go on returning this node. io is held.
func (f *file) setFirst(first eggs.InodeID) {
	t := f.fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.first != first {
		f.first = first
		t.assign(first, f.inode)
	}
}
