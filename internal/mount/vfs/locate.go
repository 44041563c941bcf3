package vfs

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
)

// Bounds of the search for a file that another mount has renamed. Each takes about a second.
const (
	maxSearched     = 1 << 16 // names
	maxSearchedDirs = 256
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

// findFile returns the name and the newest version of a file whose version id was last seen at a name. If the version
// is nil, moved says whether the file may still have a name.
func (fs *FS) findFile(ctx context.Context, at dentry, id, first eggs.InodeID) (
	_ dentry, a *client.Attr, moved bool, err error,
) {
	a, err = fs.lookupVersion(ctx, at, first)
	if a == nil && err == nil && !at.inAnchor() {
		a, err = fs.findLinked(ctx, at, id, first)
	}
	if a == nil && err == nil && !at.inAnchor() {
		moved, err = fs.client.Moved(ctx, at.dir, at.name, first)
	}
	if a == nil && err == nil && moved {
		at, a, err = fs.searchVersion(ctx, at.dir, first)
	}
	return at, a, moved, err
}

// locate returns the newest version of a changeable file that has been published. It follows another mount's rename.
// It returns nil when the file has become an orphan. io is held.
func (f *changeable) locate(ctx context.Context) (*client.Attr, error) {
	if f.standing() == claim.Superseded {
		return nil, nil
	}
	at, a, moved, err := f.fs.findFile(ctx, f.info().at, cmp.Or(f.id, f.identity()), f.identity())
	if err != nil {
		return nil, err
	}
	if a != nil {
		f.link(homeOf(a, at))
		f.isLog.Store(isMarkedWithin(a, logMarkTime))
	} else if moved {
		f.becomeOrphan(claim.MovedAway)
	} else {
		f.becomeOrphan(claim.Removed)
	}
	return a, nil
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

// searchVersion searches for the file whose first version is first: in a directory, and then in those around it below
// the mount point and in the same volume, the nearest first. Nothing in the cluster leads from a file to its name.
func (fs *FS) searchVersion(ctx context.Context, dir, first eggs.InodeID) (dentry, *client.Attr, error) {
	dirs, names := []eggs.InodeID{dir}, 0
	add := func(id eggs.InodeID) {
		if id.IsDir() && len(dirs) < maxSearchedDirs && !slices.Contains(dirs, id) {
			dirs = append(dirs, id)
		}
	}
	for i := 0; i < len(dirs); i++ {
		for page, err := range client.EntryPages(ctx, fs.client, dirs[i], nextPage, true) {
			if err != nil && eggs.KindOf(err) != eggs.NotExist {
				return dentry{}, nil, err
			}
			for _, e := range page {
				if e.Attr != nil && nodeOf(e.Attr) == first {
					return dentry{dirs[i], e.Name}, e.Attr, nil
				}
				if e.Attr == nil || !e.Attr.IsVolume() {
					add(e.Target)
				}
			}
			if names += len(page); names >= maxSearched {
				return dentry{}, nil, nil
			}
		}
		if dirs[i] == fs.config.Root {
			continue
		}
		a, err := fs.client.Stat(ctx, dirs[i])
		if err != nil && eggs.KindOf(err) != eggs.NotExist {
			return dentry{}, nil, err
		}
		if !a.IsVolume() {
			add(cmp.Or(a.Owner, a.LastOwner))
		}
	}
	return dentry{}, nil, nil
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
