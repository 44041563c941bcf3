package vfs

import (
	"bytes"
	"errors"
	"maps"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Each version of a file has its own mode, owner and extended attributes. A change of them must not be
// undone by a version that another mount publishes meanwhile. So the publisher looks at the last version before and
// after it replaces it, and who has changed attributes looks for a newer version.

// mergeAttr takes over the attributes that another mount has changed since the draft saw them last. This mount's own
// changes of mode and owner stay. io is held.
func (d *draft) mergeAttr(theirs *client.Attr) {
	d.meta.Lock()
	defer d.meta.Unlock()
	base, mine := &d.change.attr, &d.attr
	if withoutSetID(mine.Mode) == withoutSetID(base.Mode) && theirs.Mode != base.Mode {
		mine.Mode = withoutSetID(theirs.Mode) // these bits were meant for other content
	}
	if mine.UID == base.UID && theirs.UID != base.UID {
		mine.UID, mine.Mode = theirs.UID, withoutSetID(mine.Mode)
	}
	if mine.GID == base.GID && theirs.GID != base.GID {
		mine.GID, mine.Mode = theirs.GID, withoutSetID(mine.Mode)
	}
	changed, gone := diffXattrs(base.Xattrs, theirs.Xattrs)
	if d.xattrs == nil {
		d.xattrs = map[string][]byte{}
	}
	maps.Copy(d.xattrs, changed)
	for _, name := range gone {
		delete(d.xattrs, name)
	}
	*base = *theirs
	base.Xattrs = maps.Clone(theirs.Xattrs)
}

// mergeReplacedAttr is mergeAttr for a write-once draft, with the file that it is about to replace. A failed look-up
// must not cost the content, and is left to mergeLateAttr. io is held.
//
// If the name has a newer file, nothing tells an overwrite from an unrelated file. Its attributes are merged only if
// they cannot disclose the draft's content.
func (d *draft) mergeReplacedAttr() {
	if d.change.attr.ID == 0 {
		return
	}
	at := d.info().at
	switch e, err := d.fs.client.Lookup(d.fs.ctx, at.dir, at.name); {
	case err == nil && e.Attr != nil && e.Target.Kind() == eggs.KindFile:
		if e.Target == d.change.attr.ID || !grantsMore(e.Attr, &d.change.attr) {
			d.mergeAttr(e.Attr)
		}
	case err == nil || eggs.KindOf(err) == eggs.NotExist:
		d.change.attr = client.Attr{}
	}
}

// grantsMore reports whether a file may be accessible to a user to whom another one is not.
func grantsMore(a, than *client.Attr) bool {
	return a.UID != than.UID || a.GID != than.GID || a.Mode&^than.Mode != 0
}

// visibleVersion returns the version that other mounts see of a file with unpublished changes, or 0, and merges its
// attributes. io is held.
func (d *draft) visibleVersion() (eggs.InodeID, error) {
	s := d.info()
	if s.id == 0 || !s.linked {
		return 0, nil
	}
	var a *client.Attr
	var err error
	if d.changeable.Load() {
		a, err = d.locate(d.fs.ctx)
	} else if a, err = d.fs.lookupVersion(d.fs.ctx, s.at, nodeOf(&d.change.attr)); a != nil && a.ID != s.id {
		a = nil
	}
	if a == nil {
		return 0, err
	}
	d.mergeAttr(a)
	return a.ID, nil
}

// setVisibleAttr applies a change of attributes to the visible version, so that it does not wait for the next publish.
// Two things describe the unpublished content and do wait: set-id bits, and a modification time set by a process that
// wrote. With that time the old content would pass for up to date. io is held.
func (d *draft) setVisibleAttr(s client.SetAttr, thread uint32) error {
	if d.id == 0 {
		return nil
	}
	if s.Mode != nil {
		mode := withoutSetID(*s.Mode)
		s.Mode = &mode
	}
	if d.isWriter(thread) {
		s.Mtime, s.MtimeNow = nil, false
	}
	if s == (client.SetAttr{}) {
		return nil
	}
	id, err := d.visibleVersion()
	if id == 0 {
		return err
	}
	if s.Mode == nil && (s.UID != nil || s.GID != nil) { // it may have bits that the draft has lost already
		mode := withoutSetID(d.change.attr.Mode)
		s.Mode = &mode
	}
	if _, err := d.fs.setPublishedAttr(d.node, id, s); err != nil {
		return err
	}
	setAccess(&d.change.attr, s)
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
func (d *draft) mergeLateAttr() error {
	f := d.fs
	if d.change.attr.ID == 0 {
		return nil
	}
	last, err := f.client.Stat(f.ctx, d.change.attr.ID)
	if eggs.KindOf(err) == eggs.NotExist { // the snapshot policy keeps no replaced files
		return nil
	}
	if err != nil {
		return err
	}
	sent := d.snapshot()
	d.mergeAttr(&last)
	a := d.snapshot()
	if a.Mode != sent.Mode || a.UID != sent.UID || a.GID != sent.GID {
		_, err = f.client.SetAttr(f.ctx, d.id, client.SetAttr{Mode: &a.Mode, UID: &a.UID, GID: &a.GID})
	}
	changed, gone := diffXattrs(sent.Xattrs, a.Xattrs)
	for name, value := range changed {
		err = errors.Join(err, f.client.SetXattr(f.ctx, d.id, name, value, false, false))
	}
	for _, name := range gone {
		err = errors.Join(err, f.client.RemoveXattr(f.ctx, d.id, name))
	}
	return err
}

// onVersions changes attributes of the version id of a node, and of those that have replaced it meanwhile. These may
// have the change already.
func (f *FS) onVersions(node, id eggs.InodeID, change func(version eggs.InodeID) error) error {
	if err := change(id); err != nil || node.Kind() != eggs.KindFile {
		return err
	}
	at, named := f.names.get(node)
	if !named {
		return nil
	}
	if may, _ := f.mayChange(f.ctx, at.dir); !may { // an error here is none of the change
		return nil
	}
	for range maxOutrun {
		a, err := f.lookupVersion(f.ctx, at, node)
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
func (f *FS) setPublishedAttr(node, id eggs.InodeID, s client.SetAttr) (a client.Attr, err error) {
	err = f.onVersions(node, id, func(version eggs.InodeID) error {
		now, err := f.client.SetAttr(f.ctx, version, s)
		if version == id {
			a = now
		}
		return err
	})
	return a, err
}

func (f *FS) setPublishedXattr(node, id eggs.InodeID, name string, value []byte, create, replace bool) error {
	if err := f.checkChangeableXattr(node, id, name, value); err != nil {
		return err
	}
	return f.onVersions(node, id, func(version eggs.InodeID) error {
		return f.client.SetXattr(f.ctx, version, name, value, create, replace)
	})
}

func (f *FS) removePublishedXattr(node, id eggs.InodeID, name string) error {
	return f.onVersions(node, id, func(version eggs.InodeID) error {
		return f.client.RemoveXattr(f.ctx, version, name)
	})
}
