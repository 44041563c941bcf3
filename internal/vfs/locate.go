package vfs

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
)

// maxSearched is how many names of a directory are looked through for a file that another mount has renamed. That takes
// a fraction of a second.
const maxSearched = 1 << 16

// orphan says how another mount has taken a changeable file's name away.
type orphan uint8

const (
	notOrphan orphan = iota
	removed          // or replaced by another file
	movedAway        // to a name that this mount has not come across
)

// lookupVersion returns what has a name, if that is a version of the file that began with first. Otherwise it returns
// nil.
func (f *FS) lookupVersion(ctx context.Context, at dentry, first eggs.InodeID) (*client.Attr, error) {
	e, err := f.client.Lookup(ctx, at.dir, at.name)
	switch {
	case err != nil && eggs.KindOf(err) != eggs.NotExist:
		return nil, err
	case err != nil || e.Attr == nil || nodeOf(e.Attr) != first:
		return nil, nil
	}
	return e.Attr, nil
}

// locate returns the newest version of a changeable file that has been published. It follows another mount's rename
// within the directory. It returns nil when the file has become an orphan. io is held.
func (d *draft) locate(ctx context.Context) (*client.Attr, error) {
	at := d.info().at
	a, err := d.fs.lookupVersion(ctx, at, d.first)
	moved := true
	if a == nil && err == nil {
		moved, err = d.fs.client.Moved(ctx, at.dir, at.name, d.first)
	}
	if a == nil && err == nil && moved {
		at.name, a, err = d.fs.searchVersion(ctx, at.dir, d.first)
	}
	if err != nil {
		return nil, err
	}
	if a != nil {
		d.link(at)
		return a, nil
	}
	ds := d.fs.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.unlink(d)
	if d.orphan = removed; moved {
		d.orphan = movedAway
	}
	return nil, nil
}

// searchVersion looks through a directory for the file that began with first.
func (f *FS) searchVersion(ctx context.Context, dir, first eggs.InodeID) (string, *client.Attr, error) {
	for after, n := uint64(0), 0; n < maxSearched; {
		list, _, end, err := f.client.ReadDir(ctx, dir, after, nextPage, true)
		if err != nil && eggs.KindOf(err) != eggs.NotExist {
			return "", nil, err
		}
		for _, e := range list {
			if e.Attr != nil && nodeOf(e.Attr) == first {
				return e.Name, e.Attr, nil
			}
			after = e.Cursor
		}
		if n += len(list); end || err != nil {
			break
		}
	}
	return "", nil, nil
}

// seenAt follows another mount's rename to a name under which a look-up has found the file, in any directory.
func (d *draft) seenAt(ctx context.Context, at dentry) error {
	if s := d.info(); !d.changeable.Load() || s.linked && s.at == at {
		return nil
	}
	d.io.Lock()
	defer d.io.Unlock()
	a, err := d.fs.lookupVersion(ctx, at, d.first) // that look-up may be older than a rename on this mount
	if a != nil {
		d.link(at)
	}
	return err
}

// link gives the draft the name that its file has in the cluster. io is held.
func (d *draft) link(at dentry) {
	s := d.info()
	if s.ended || s.linked && s.at == at {
		return
	}
	ds := d.fs.drafts
	ds.mu.Lock()
	ds.move(d, at)
	d.linked, d.orphan = true, notOrphan
	ds.mu.Unlock()
	d.fs.names.put(d.node, at)
	d.fs.openFiles.movedNode(d.node, at)
}

// lockDrafts keeps drafts from being published while this mount changes their names: the changeable ones of these
// names, and also, which may be nil. Those that another mount has renamed get out of the way. unlock must be called.
func (f *FS) lockDrafts(names []dentry, also ...*draft) (list lockedDrafts, err error) {
	list = slices.DeleteFunc(append(f.drafts.changeableAt(names), also...), func(d *draft) bool { return d == nil })
	slices.SortFunc(list, func(a, b *draft) int { return cmp.Compare(a.node, b.node) })
	list = slices.Compact(list)
	for _, d := range list {
		d.io.Lock()
		if err == nil {
			_, err = d.settleDoubts()
		}
		if s := d.info(); err == nil && d.changeable.Load() && s.id != 0 && s.linked && !s.ended {
			_, err = d.locate(f.ctx)
		}
	}
	return list, err
}

// lockedDrafts are drafts whose io is held.
type lockedDrafts []*draft

// unlock ends a change of names. Drafts that have lost theirs reserve them no longer.
func (list lockedDrafts) unlock() {
	for _, d := range list {
		if !d.info().linked {
			d.unreserve()
		}
		d.io.Unlock()
	}
}

// tellOrphan returns the error of a close(2) or fsync(2) that had no name to publish under. Who writes to a removed
// file is not told, as on a local disk, unless it relies on a lock. io is held.
func (d *draft) tellOrphan() error {
	switch s := d.info(); {
	case s.orphan == movedAway:
		return d.stale("another mount has moved the file to another directory")
	case s.orphan == removed && d.isLocked():
		return d.stale("another mount has removed the file, which does not see locks of this one")
	}
	return nil
}
