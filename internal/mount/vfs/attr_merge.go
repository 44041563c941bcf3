package vfs

import (
	"bytes"
	"errors"
	"maps"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// Each version of a file has its own mode, owner and extended attributes. A change of them must not be
// undone by a version that another mount publishes meanwhile. So the publisher looks at the last version before and
// after it replaces it, and whoever has changed attributes looks for a newer version.

// mergeAttr takes over the attributes that another mount has changed since they were last seen. This mount's own
// changes of mode and owner stay. io is held.
func (f *file) mergeAttr(theirs *client.Attr) {
	f.meta.Lock()
	defer f.meta.Unlock()
	base, mine := &f.base, &f.attr
	isEarlier := f.accessDeferred // this mount's change precedes theirs, although base lacks it
	if (isEarlier || lostOnlySetID(base.Mode, mine.Mode)) && theirs.Mode != base.Mode {
		mine.Mode = withoutSetID(theirs.Mode) // these bits were meant for other content
	}
	if (isEarlier || mine.UID == base.UID) && theirs.UID != base.UID {
		mine.UID, mine.Mode = theirs.UID, withoutSetID(mine.Mode)
	}
	if (isEarlier || mine.GID == base.GID) && theirs.GID != base.GID {
		mine.GID, mine.Mode = theirs.GID, withoutSetID(mine.Mode)
	}
	changed, gone := diffXattrs(base.Xattrs, theirs.Xattrs)
	if sameEntries(base, theirs) { // a chmod must not undo this mount's change of the entries
		delete(changed, acl.Access)
	}
	if f.xattrs == nil {
		f.xattrs = map[string][]byte{}
	}
	maps.Copy(f.xattrs, changed)
	for _, name := range gone {
		delete(f.xattrs, name)
	}
	*base = *theirs
	base.Xattrs = maps.Clone(theirs.Xattrs)
}

// chooseAttrBase prepares mergeAttr for a file that another mount has created at the same time. Their permissions
// must not disclose this mount's content. Only appends, which join their content, take their owner. io is held.
func (f *file) chooseAttrBase(theirs *client.Attr) {
	f.base = f.currentAttr()
	discloses := grantsMore(theirs, &f.base)
	f.base.Xattrs = nil
	switch {
	case !discloses:
	case f.changes.OnlyAppends():
		f.meta.Lock()
		defer f.meta.Unlock()
		f.attr.Mode, f.base.Mode = f.attr.Mode&theirs.Mode, theirs.Mode
	default:
		f.base.Mode, f.base.UID, f.base.GID = theirs.Mode, theirs.UID, theirs.GID
		f.base.Xattrs = acl.With(nil, acl.Access, acl.Of(theirs.Xattrs, acl.Access))
	}
}

// visibleVersion returns the version that other mounts see of a file with unpublished changes, or 0, and merges its
// attributes. io is held.
func (f *file) visibleVersion() (eggs.InodeID, error) {
	if s := f.info(); s.id == 0 || !s.linked {
		return 0, nil
	}
	a, err := f.mode().publishedVersion()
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
		mode := withoutSetID(*s.Mode)
		s.Mode = &mode
	}
	if f.isWriter(thread) {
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
		mode := withoutSetID(f.base.Mode)
		s.Mode = &mode
	}
	if _, err := f.fs.setPublishedAttr(f.node, id, s); err != nil {
		return err
	}
	setAccess(&f.base, s)
	return nil
}

func diffXattrs(from, to map[string][]byte) (changed map[string][]byte, gone []string) {
	changed = map[string][]byte{}
	for name, value := range to {
		if old, ok := from[name]; !ok || !bytes.Equal(old, value) {
			changed[name] = value
		}
	}
	for name := range from {
		if _, ok := to[name]; !ok {
			gone = append(gone, name)
		}
	}
	return changed, gone
}

// mergeLateAttr gives the version that was just published what was changed of the last one while it was sent. io is
// held.
func (f *file) mergeLateAttr() error {
	fs := f.fs
	if f.base.ID == 0 {
		return nil
	}
	last, err := fs.client.Stat(fs.ctx, f.base.ID)
	if eggs.KindOf(err) == eggs.NotExist { // the snapshot policy keeps no replaced files
		return nil
	}
	if err != nil {
		return err
	}
	sent := f.currentAttr()
	f.mergeAttr(&last)
	a := f.currentAttr()
	changed, gone := diffXattrs(sent.Xattrs, a.Xattrs)
	changesAccess := a.Mode != sent.Mode || a.UID != sent.UID || a.GID != sent.GID
	if changesAccess {
		if now, err := fs.client.Stat(fs.ctx, f.id); err == nil {
			a = f.keepNewerAccess(&sent, &now)
		}
	}
	for name, value := range changed {
		err = errors.Join(err, fs.client.SetXattr(fs.ctx, f.id, name, value, false, false))
	}
	// After a new ACL and before the removal of one, so that the owning group never has the rights of a mask.
	if changesAccess {
		_, failed := fs.client.SetAttr(fs.ctx, f.id, client.SetAttr{Mode: &a.Mode, UID: &a.UID, GID: &a.GID})
		err = errors.Join(err, failed)
	}
	for _, name := range gone {
		err = errors.Join(err, fs.client.RemoveXattr(fs.ctx, f.id, name))
	}
	return err
}

// keepNewerAccess takes over the mode and owner that the published version has got since it was sent, and returns the
// result. They are newer than any change of the version before it. io is held.
func (f *file) keepNewerAccess(sent, now *client.Attr) client.Attr {
	f.meta.Lock()
	if withoutSetID(now.Mode) != withoutSetID(sent.Mode) {
		f.attr.Mode = now.Mode
	} else if now.Mode != sent.Mode { // perhaps only the side effect of a chown(2)
		f.attr.Mode = withoutSetID(f.attr.Mode) | now.Mode&^withoutSetID(now.Mode)
	}
	if now.UID != sent.UID {
		f.attr.UID = now.UID
	}
	if now.GID != sent.GID {
		f.attr.GID = now.GID
	}
	f.meta.Unlock()
	return f.currentAttr()
}

// forEachVersion changes attributes of the version id of a node, and of those that have replaced it meanwhile. These
// may have the change already. What replaces a write-once file without hard links may be an unrelated file.
func (fs *FS) forEachVersion(node, id eggs.InodeID, change func(version eggs.InodeID) error) error {
	if err := change(id); err != nil || node.Kind() != eggs.KindFile {
		return err
	}
	at, named := fs.names.get(node)
	if !named {
		return nil
	}
	if !at.inAnchor() {
		if may, _ := fs.mayChange(fs.ctx, at.dir); !may { // an error here is none of the change
			return nil
		}
	}
	for range maxConflicts {
		a, err := fs.newestVersion(at, id, fs.inodes.firstOf(node))
		if a == nil || a.ID == id {
			return err
		}
		id = a.ID
		if err := change(id); err != nil && !errors.Is(err, eggs.Exist) && !errors.Is(err, eggs.NotExist) {
			return err
		}
	}
	return nil
}

// setPublishedAttr changes attributes of a node, and returns those of its version id.
func (fs *FS) setPublishedAttr(node, id eggs.InodeID, s client.SetAttr) (a client.Attr, err error) {
	err = fs.forEachVersion(node, id, func(version eggs.InodeID) error {
		now, err := fs.client.SetAttr(fs.ctx, version, s)
		if version == id {
			a = now
		}
		return err
	})
	return a, err
}

func (fs *FS) setPublishedXattr(node, id eggs.InodeID, name string, value []byte, create, replace bool) error {
	if err := fs.checkChangeableXattr(node, id, name, value); err != nil {
		return err
	}
	return fs.forEachVersion(node, id, func(version eggs.InodeID) error {
		return fs.storeXattr(version, name, value, create, replace)
	})
}

func (fs *FS) removePublishedXattr(node, id eggs.InodeID, name string) error {
	return fs.forEachVersion(node, id, func(version eggs.InodeID) error {
		return fs.client.RemoveXattr(fs.ctx, version, name)
	})
}

// newestVersion returns the current version of the file that had the version id at a name, or nil.
func (fs *FS) newestVersion(at dentry, id, first eggs.InodeID) (*client.Attr, error) {
	if at.inAnchor() {
		e, err := fs.client.Lookup(fs.ctx, at.dir, at.name)
		return e.Attr, ignoreNotExist(err)
	}
	a, err := fs.lookupVersion(fs.ctx, at, first)
	if a == nil && err == nil { // another mount may have linked the file, and removed this name
		return fs.findLinked(fs.ctx, at, id, first)
	}
	return a, err
}
