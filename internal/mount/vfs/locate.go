package vfs

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/leasing"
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
	isFree   bool         // it is new, and no file has its name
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
	missing := place{at: at, occupant: e.Target, isFree: known == 0 && e.Target == 0 && !at.inAnchor()}
	if err != nil || at.inAnchor() || known == 0 {
		return missing, err
	}
	search := fs.client.Locate
	if fs.nodes.Stable { // a move out of an export revokes its clients' handles
		search = fs.locateBelowRoot
	}
	switch found, err := search(ctx, at.dir, at.name, known, isVersion); {
	case err != nil || found.Removed:
		return missing, err
	case found.Attr != nil:
		return place{at: dentry{found.Dir, found.Name}, version: found.Attr}, nil
	}
	if a, err := fs.findLinked(ctx, at, known, isVersion); a != nil || err != nil {
		return place{at: homeOf(a, at), version: a}, err
	}
	missing.moved = true
	return missing, nil
}

// locateBelowRoot is Backend.Locate that does not find a file outside the mount's directory. An open file follows
// its move there, as on a local disk. But an NFS handle or a bind mount must not open it again.
func (fs *FS) locateBelowRoot(
	ctx context.Context, dir eggs.InodeID, name string, known eggs.InodeID, isVersion func(*client.Attr) bool,
) (client.Location, error) {
	found, err := fs.client.Locate(ctx, dir, name, known, isVersion)
	if found.Attr == nil || found.Dir == dir || fs.config.Root == eggs.Root {
		return found, err
	}
	for above := found.Dir; above != fs.config.Root; {
		a, err := fs.client.Stat(ctx, above)
		if err != nil || a.Owner == 0 || above.IsAnchor() {
			return client.Location{}, errkind.IgnoreNotExist(err)
		}
		above = a.Owner
	}
	return found, nil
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

// identity returns the id by which a lease names the file, or 0 if it is new. That is the first version of a changeable
// file, and the version that a write-once file replaces. io is held.
func (f *file) identity() eggs.InodeID {
	switch {
	case f.isChangeable():
		return cmp.Or(f.first, f.others.joins)
	case f.lease.Exists(): // which follows other mounts' overwrites
		return f.lease.State().File
	}
	return f.id
}

// isVersion reports whether the file's lease covers a published version. For a write-once file that includes the
// versions of this mount, and those that another one publishes after an fsync(2), which move no lease. The origin of a
// version does not suffice, since a restored copy has that too. io is held.
func (f *file) isVersion(a *client.Attr) bool {
	id := f.identity()
	if nodeOf(a) == id || f.isChangeable() {
		return nodeOf(a) == id
	}
	continuesBase := a.First != 0 && a.First == nodeOf(&f.base)
	return a.ID == id || continuesBase || f.publishedByThisMount(a.ID) || f.publishedByThisMount(a.First)
}

// locate returns the file's current version in the cluster, or nil. It follows other clients' renames, and makes the
// file an orphan if they have removed or displaced it. A changeable file has an identity, and a write-once file has a
// lease. io is held.
func (f *file) locate(ctx context.Context) (*client.Attr, error) {
	if f.standing() == claim.Superseded {
		return nil, nil
	}
	find := f.findLeased
	if f.isChangeable() {
		find = f.find
	}
	p, err := find(ctx)
	how, cause := claim.Removed, causeDisplaced
	if p.moved {
		how, cause = claim.MovedAway, causeMovedAway
	}
	wasGivenUp := !f.isChangeable() && !f.hasName()
	switch {
	case err != nil || p.isFree || wasGivenUp:
		return nil, err
	case p.version != nil:
		f.relink(p.home())
		f.lines.isLog.Store(isMarkedWithin(p.version, logMarkTime))
	case f.isChangeable(): // it keeps its lease, since a lookup may find it again
		f.becomeOrphan(how)
	default:
		f.loseName(how, cause)
	}
	return p.version, nil
}

// find searches for the file, and changes nothing. io is held.
func (f *file) find(ctx context.Context) (place, error) {
	fs, at, known := f.fs, f.info().at, f.identity()
	if f.isChangeable() {
		return fs.findFile(ctx, at, cmp.Or(f.id, known), f.isVersion)
	}
	if at.inAnchor() {
		return fs.findFile(ctx, at, known, anyVersion)
	}
	p, err := fs.findFile(ctx, at, known, f.isVersion)
	if s := f.lease.State(); p.moved && err == nil && s.Dir == at.dir && s.Name != at.name {
		var atLeased place // known has never had the file's name if it was published after a rename
		atLeased, err = fs.findFile(ctx, dentry{s.Dir, s.Name}, known, f.isVersion)
		p.moved = atLeased.moved || atLeased.version != nil
	}
	if !p.moved || err != nil {
		return p, err
	}
	a, err := f.statLinked(ctx, at, known)
	if a.Links > 0 { // the lease has missed the versions since another client has linked it
		return fs.findFile(ctx, homeOf(&a, at), known, anyVersion)
	}
	p.moved = err == nil && !a.Transient && a.Anchor == 0 // otherwise the file has ended with its newest version
	return p, errkind.IgnoreNotExist(err)
}

// statLinked returns the version of a write-once file that was linked under a name, or else known. The linked version
// is the newer one if its writer has continued it after an fsync(2). io is held.
func (f *file) statLinked(ctx context.Context, at dentry, known eggs.InodeID) (client.Attr, error) {
	versions, err := f.fs.client.Versions(ctx, at.dir, at.name)
	if err := errkind.IgnoreNotExist(err); err != nil {
		return client.Attr{}, err
	}
	for _, v := range slices.Backward(versions) {
		if v.Attr != nil && v.Attr.Links > 0 && f.isVersion(v.Attr) {
			return *v.Attr, nil
		}
	}
	return f.fs.client.Stat(ctx, known)
}

// anyVersion recognizes a write-once file in its anchor, which has only versions of one file.
func anyVersion(*client.Attr) bool { return true }

// findLeased is find for a write-once file, whose lease may have moved to another version meanwhile. The file loses its
// name if it must not replace what it finds. io is held.
func (f *file) findLeased(ctx context.Context) (place, error) {
	for {
		leased := f.identity()
		p, err := f.find(ctx)
		covered := p.version != nil && f.isVersion(p.version)
		if err == nil && (!covered || leased == 0) {
			_, err = f.lease.Refresh(ctx, false)
		}
		if err != nil {
			return p, err
		}
		switch conflicts := !covered && p.current() != 0 && !f.lease.MayReplace(p.current()); {
		case f.lease.State().Superseded:
			f.supersede()
		case f.identity() != leased:
			continue
		case conflicts && f.lease.Is(leasing.Undecided): // it has not begun
			if err = f.lease.TakeByName(ctx, f.newLease(0, true, true)); err == nil {
				continue
			}
		case conflicts:
			err = f.giveUp(f.leaseLostError(), false)
		case p.current().IsDir() && f.body.Size() > 0: // the name can have no version that would keep the content
			cause := errors.New("a directory has taken the name")
			err = f.giveUp(f.errorOf("fuse.publish", eggs.IsDir, cause), false)
		}
		return p, err
	}
}

// becomeOrphan records that another mount has taken the file's name. io is held.
func (f *file) becomeOrphan(how claim.Standing) {
	f.unlink(how)
	if f.info().at.inAnchor() {
		f.leaveAnchor()
	}
}

// updateName follows what other mounts have done to the name of the file. io must not be held.
func (f *file) updateName() error {
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.recoverName(); err != nil {
		return err
	}
	return f.followName(f.fs.ctx)
}

// followName is updateName for a caller that holds io, as before this mount renames or removes the file.
func (f *file) followName(ctx context.Context) error {
	_, err := f.resolveIndeterminate()
	switch s := f.info(); {
	case err != nil || !s.HasName() || s.ended:
	case !f.isChangeable():
		err = f.followOverwritten(ctx)
	case s.id != 0:
		_, err = f.locate(ctx)
	case f.lease.Exists() && s.unpublished:
		err = f.checkNewName(ctx)
	}
	return err
}

// followOverwritten is followName for a write-once file. io is held.
func (f *file) followOverwritten(ctx context.Context) error {
	if f.err != nil {
		return nil
	}
	if !f.lease.Exists() {
		return f.followSynced(ctx)
	}
	if err := f.endReservationIfTaken(ctx); err != nil || f.isExclusive() {
		return err
	}
	a, err := f.locate(ctx)
	if f.err != nil { // its writers get that
		return nil
	}
	if a != nil { // another mount may have published the same new file
		f.claim.FoundTaken()
	}
	return err
}

// onLookup updates the file after a lookup has found one of its versions under a name. It reports whether the kernel
// must get the open file's node and attributes instead of that version's. io must not be held.
func (f *file) onLookup(ctx context.Context, at dentry, version *client.Attr) (useOpenFile bool, err error) {
	if !f.isChangeable() {
		return f.info().unpublished, nil
	}
	if err := f.seenAt(ctx, at); err != nil {
		return false, err
	}
	if err := f.update(ctx); err != nil || f.yieldName(version) {
		return false, err
	}
	s := f.info()
	showsOtherVersion := s.id != version.ID && !s.ended
	return s.unpublished || showsOtherVersion, nil
}

// seenAt follows another mount's rename to a name under which a lookup has found the file, in any directory.
func (f *file) seenAt(ctx context.Context, at dentry) error {
	if s := f.info(); s.HasName() && s.at == at {
		return nil
	}
	f.io.Lock()
	defer f.io.Unlock()
	if !f.isChangeable() {
		return nil
	}
	a, err := f.fs.lookupVersion(ctx, at, f.first) // that lookup may be older than a rename on this mount
	if a != nil {
		f.relink(homeOf(a, at))
	}
	return err
}

// relink gives the file the name that it has in the cluster. io is held.
func (f *file) relink(at dentry) {
	s := f.info()
	if s.ended || s.Standing == claim.Superseded || s.HasName() && s.at == at {
		return
	}
	f.fs.sawLinks.CompareAndSwap(false, at.inAnchor())
	f.fs.inodes.relink(f, at)
	if f.isChangeable() || at.inAnchor() { // otherwise the node stands for one version, which may have no name
		f.fs.names.put(f.node, at)
	}
}
