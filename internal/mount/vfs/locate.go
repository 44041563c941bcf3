package vfs

import (
	"cmp"
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
)

var errMovedAway = eggs.E("", eggs.Conflict, "another mount has moved the file, and this one has not found it")

// lookupVersion returns what has a name, if that is a version of the file whose first version is first. Otherwise it
// returns nil.
func (fs *FS) lookupVersion(ctx context.Context, at dentry, first eggs.InodeID) (*client.Attr, error) {
	e, err := fs.entryAt(ctx, at)
	if err != nil || e.Attr == nil || nodeOf(e.Attr) != first {
		return nil, err
	}
	return e.Attr, nil
}

// place is the result of a search for a file.
type place struct {
	at       dentry       // the name by which it was found, which may be a link; otherwise its last known name
	version  *client.Attr // the current one; nil: it was not found
	moved    bool         // it was not found, and may still have a name
	occupant eggs.InodeID // the other file that has its last known name, or 0
}

// versionsOf returns a function that recognizes the versions of the file whose first version is first.
func versionsOf(first eggs.InodeID) func(*client.Attr) bool {
	return func(a *client.Attr) bool { return nodeOf(a) == first }
}

// findFile searches for a file whose version known was last seen at a name. known is 0 for a new file, which can
// only be at that name.
func (fs *FS) findFile(ctx context.Context, at dentry, known eggs.InodeID, isVersion func(*client.Attr) bool) (
	place, error,
) {
	e, err := fs.entryAt(ctx, at)
	if e.Attr != nil && isVersion(e.Attr) {
		return place{at: at, version: e.Attr}, nil
	}
	missing := place{at: at, occupant: e.Target}
	if err != nil || at.inAnchor() || known == 0 {
		return missing, err
	}
	if a, err := fs.findLinked(ctx, at, known, isVersion); a != nil || err != nil {
		return place{at: homeOf(a, at), version: a}, err
	}
	found, err := fs.client.Locate(ctx, at.dir, at.name, known, isVersion)
	if found.Attr != nil {
		return place{at: dentry{found.Dir, found.Name}, version: found.Attr}, nil
	}
	missing.moved = !found.Removed
	return missing, err
}

// current returns the version that was found, or else the file that has displaced it, or 0.
func (p place) current() eggs.InodeID {
	switch {
	case p.version != nil:
		return p.version.ID
	case p.moved:
		return 0
	}
	return p.occupant
}

// home returns where the versions of the file are published.
func (p place) home() dentry { return homeOf(p.version, p.at) }

// locate returns the newest version of a changeable file that has been published. It follows another mount's rename.
// It returns nil when the file has become an orphan. io is held.
func (f *changeable) locate(ctx context.Context) (*client.Attr, error) {
	if f.standing() == claim.Superseded {
		return nil, nil
	}
	p, err := f.fs.findFile(ctx, f.info().at, cmp.Or(f.id, f.identity()), versionsOf(f.identity()))
	switch {
	case err != nil:
		return nil, err
	case p.version != nil:
		f.link(p.home())
		f.isLog.Store(isMarkedWithin(p.version, logMarkTime))
	case p.moved:
		f.becomeOrphan(claim.MovedAway)
	default:
		f.becomeOrphan(claim.Removed)
	}
	return p.version, nil
}

// identity returns the first version of the file, or 0 if none is published. io is held.
func (f *changeable) identity() eggs.InodeID { return cmp.Or(f.first, f.joins) }

// becomeOrphan records that another mount has taken the file's name. io is held.
func (f *file) becomeOrphan(how claim.Standing) {
	f.unlink(how)
	if f.info().at.inAnchor() {
		f.leaveAnchor()
	}
}

// updateName follows what other mounts have done to the name of a changeable file. io must not be held.
func (f *file) updateName() error {
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.recoverName(); err != nil {
		return err
	}
	return f.mode().beforeRename()
}

// seenAt follows another mount's rename to a name under which a lookup has found the file, in any directory.
func (f *changeable) seenAt(ctx context.Context, at dentry) error {
	if s := f.info(); s.HasName() && s.at == at {
		return nil
	}
	f.io.Lock()
	defer f.io.Unlock()
	if !f.isCurrentMode() {
		return nil
	}
	a, err := f.fs.lookupVersion(ctx, at, f.first) // that lookup may be older than a rename on this mount
	if a != nil {
		f.link(homeOf(a, at))
	}
	return err
}

// link gives the file the name that it has in the cluster. io is held.
func (f *changeable) link(at dentry) {
	if s := f.info(); !s.ended && s.Standing != claim.Superseded && (!s.HasName() || s.at != at) {
		f.fs.sawLinks.CompareAndSwap(false, at.inAnchor())
		f.fs.inodes.relink(f.file, at)
		f.fs.names.put(f.node, at)
	}
}
