package vfs

import (
	"context"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/inherit"
	"eggsfs/internal/model/setid"
)

// Each version of a file has its own mode, owner and extended attributes. Those of an unpublished version are a
// three-way merge of the writer's, the published version's, and file.base. The mount merges before it changes or shows
// them, and the shard merges once more in the link.

func historyOf(a *client.Attr) inherit.History { return a.Versioning.History.Of(a.ID) }

func heritable(a *client.Attr) inherit.Heritable {
	return inherit.Heritable{Mode: a.Mode, UID: a.UID, GID: a.GID, Xattrs: a.Xattrs, History: historyOf(a)}
}

// areVersions reports whether two inodes are known to be versions of one file.
func areVersions(a, b *client.Attr) bool {
	sameAnchor := a.Anchor != 0 && a.Anchor == b.Anchor
	return sameAnchor || nodeOf(a) == nodeOf(b) || historyOf(a).Origin == historyOf(b).Origin
}

// hasVersion reports whether an inode is known to be a version of the open file. io or inodeTable.mu is held.
func (f *file) hasVersion(a *client.Attr) bool {
	f.meta.Lock()
	defer f.meta.Unlock()
	own := f.attr
	own.ID = f.id
	return areVersions(a, &own) || f.base.ID != 0 && areVersions(a, &f.base)
}

// merged returns the file's attributes with the changes from base to theirs. meta is held.
func (f *file) merged(theirs *client.Attr) client.Attr {
	a := f.snapshot()
	h := heritable(&a).Merge(heritable(&f.base), heritable(theirs), f.accessDeferred)
	a.Mode, a.UID, a.GID = h.Mode, h.UID, h.GID
	a.Xattrs = acl.With(h.Xattrs, acl.Access, acl.Of(h.Xattrs, acl.Access).Chmod(h.Mode))
	return a
}

// mergeAttr takes over the attributes that another mount has changed since they were last seen. io is held.
func (f *file) mergeAttr(theirs *client.Attr) {
	f.changeBase(func(base *client.Attr) {
		a := f.merged(theirs)
		f.attr.Mode, f.attr.UID, f.attr.GID, f.xattrs = a.Mode, a.UID, a.GID, a.Xattrs
		*base = *theirs
		base.Xattrs = maps.Clone(theirs.Xattrs)
	})
}

// changeBase calls change with meta held. io is held.
func (f *file) changeBase(change func(base *client.Attr)) {
	f.meta.Lock()
	defer f.meta.Unlock()
	change(&f.base)
	f.observed = nil
	f.baseChanges++
}

// setBase replaces the base. io is held.
func (f *file) setBase(a client.Attr) { f.changeBase(func(base *client.Attr) { *base = a }) }

// observe fetches the published attributes of a file with unpublished changes, for shownAttr. It returns nil if there
// are none. It does not need io.
func (f *file) observe(ctx context.Context) (*client.Attr, error) {
	for {
		s := f.info()
		f.meta.Lock()
		base, changes, earlier := f.base, f.baseChanges, f.observed
		f.meta.Unlock()
		if !s.unpublished || !s.HasName() || s.lastVersion == 0 || base.ID == 0 {
			return nil, nil
		}
		a, err := f.fs.currentVersion(ctx, s.at, s.lastVersion, &base)
		if a == nil {
			return nil, err
		}
		f.meta.Lock()
		// The order of two concurrent answers is unknown, which matters only if they differ.
		ordered := f.observed == earlier || f.observed != nil && heritable(f.observed).Equal(heritable(a))
		valid := ordered && f.baseChanges == changes
		if valid {
			f.observed = a
		}
		f.meta.Unlock()
		if valid {
			return a, nil
		}
	}
}

// shownAttr is currentAttr with the changes that observe has found.
func (f *file) shownAttr() (a client.Attr) {
	f.meta.Lock()
	defer f.meta.Unlock()
	if f.observed == nil {
		a = f.snapshot()
	} else if a = f.merged(f.observed); f.isChangeable() { // its next version inherits the reads
		a.Atime = max(a.Atime, f.observed.Atime)
	}
	a.Size = f.pages.ShownSize(a.Size)
	return a
}

// catchUpAttr precedes a change of attributes by this mount, which other mounts' earlier changes must not override. io
// is held.
func (f *file) catchUpAttr() error {
	a, err := f.observe(f.fs.ctx)
	if a != nil {
		f.mergeAttr(a)
	}
	return err
}

// setBaseAttr changes the visible version id, and records that this was no other mount's change. io is held.
func (f *file) setBaseAttr(id eggs.InodeID, s client.SetAttr) error {
	a, err := f.fs.setPublishedAttr(f.changedBy.UID, f.node, id, s)
	if err != nil {
		return err
	}
	count := func(value *uint32, seen *uint64, now uint64) {
		if value != nil && *seen < now {
			*seen++
		}
	}
	f.changeBase(func(base *client.Attr) {
		setAccess(base, s)
		seen, now := &base.Versioning.History, historyOf(&a)
		count(s.Mode, &seen.Mode, now.Mode)
		count(s.UID, &seen.UID, now.UID)
		count(s.GID, &seen.GID, now.GID)
	})
	return nil
}

// setBaseXattr is setBaseAttr for an extended attribute.
func (f *file) setBaseXattr(id eggs.InodeID, name string, value []byte, create, replace bool) error {
	if err := f.fs.setPublishedXattr(f.node, id, name, value, create, replace); err != nil {
		return err
	}
	f.changeBase(func(base *client.Attr) {
		base.Xattrs = withXattr(base.Xattrs, &base.Mode, name, value)
		if name == acl.Access && len(value) > 0 {
			base.Versioning.History.Mode++
		}
	})
	return nil
}

// chooseAttrBase prepares mergeAttr for a file that another mount has created at the same time. Their permissions
// must not disclose this mount's content. Only appends, which join their content, take their owner. io is held.
func (f *file) chooseAttrBase(theirs *client.Attr) {
	f.meta.Lock()
	defer f.meta.Unlock()
	f.base = f.snapshot()
	discloses := grantsMore(theirs, &f.base)
	f.base.Xattrs = nil
	switch {
	case !discloses:
	case f.changes.OnlyAppends():
		f.attr.Mode, f.base.Mode = f.attr.Mode&theirs.Mode, theirs.Mode
	default:
		f.base.Mode, f.base.UID, f.base.GID = theirs.Mode, theirs.UID, theirs.GID
		f.base.Xattrs = acl.With(nil, acl.Access, acl.Of(theirs.Xattrs, acl.Access))
	}
}

// visibleVersion returns the version that other mounts see of a file with unpublished changes, or 0, and merges its
// attributes. io is held.
func (f *file) visibleVersion() (eggs.InodeID, error) {
	if s := f.info(); s.id == 0 || !s.HasName() {
		return 0, nil
	}
	var a *client.Attr
	var err error
	if f.isChangeable() {
		a, err = f.locate(f.fs.ctx)
	} else if a, err = f.fs.lookupVersion(f.fs.ctx, f.info().at, nodeOf(&f.base)); idOf(a) != f.id {
		return 0, err // another mount's overwrite is not this file's to change
	}
	if a == nil {
		return 0, err
	}
	f.mergeAttr(a)
	return a.ID, nil
}

// setVisibleAttr applies a change of attributes to the visible version, so that it does not wait for the next publish.
// Two things describe the unpublished content and do wait: set-id bits, and a modification time set by a process that
// wrote. With that time the old content would pass for up to date. io is held.
func (f *file) setVisibleAttr(s client.SetAttr, thread uint32) error {
	if f.id == 0 {
		return nil
	}
	if s.Mode != nil {
		mode := setid.Clear(*s.Mode)
		s.Mode = &mode
	}
	if slices.ContainsFunc(f.writers.Writers(), func(p uint32) bool { return f.fs.procs.SameProcess(p, thread) }) {
		s.Mtime, s.MtimeNow = nil, false
	}
	if s == (client.SetAttr{}) {
		return nil
	}
	id, err := f.visibleVersion()
	if id == 0 {
		return err
	}
	if s.Mode == nil && (s.UID != nil || s.GID != nil) { // it may have bits that the new content has lost already
		mode := setid.Clear(f.base.Mode)
		s.Mode = &mode
	}
	return f.setBaseAttr(id, s)
}

// mergeReplaced merges the attributes of what a write-once file replaces, which may be nil. sameFile: that is known to
// be a version of the file that was opened. io is held.
func (f *file) mergeReplaced(a *client.Attr, sameFile bool) {
	if idOf(a) != f.lastVersion() { // its publisher may have resized the link
		f.counted = linkSize{}
	}
	switch {
	case a == nil || a.ID.Kind() != eggs.KindFile:
		f.setBase(client.Attr{})
	case f.base.ID == 0:
	case sameFile, areVersions(a, &f.base), f.info().at.inAnchor(), !grantsMore(a, &f.base):
		f.mergeAttr(a)
	}
}

// grantsMore reports whether a file may be accessible to a user to whom another one is not.
func grantsMore(a, than *client.Attr) bool {
	return a.UID != than.UID || a.GID != than.GID || a.Mode&^than.Mode != 0 || !sameEntries(a, than)
}
