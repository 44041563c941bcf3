package fuse

import (
	"bytes"
	"errors"
	"maps"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Each version of a changeable file has its own mode, owner and extended attributes. A change of them must not be
// undone by a version that another mount publishes meanwhile. So the publisher looks at the last version before and
// after it replaces it, and who has changed attributes looks for a newer version.

// mergeAttr takes over the attributes that another mount has changed since the draft saw them last. This mount's own
// changes of mode and owner stay. io is held.
func (d *draft) mergeAttr(theirs *client.Attr) {
	d.meta.Lock()
	defer d.meta.Unlock()
	base, mine := &d.change.attr, &d.attr
	if mine.Mode == base.Mode && theirs.Mode != base.Mode {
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
func (f *fileSystem) onVersions(node, id eggs.InodeID, change func(version eggs.InodeID) error) error {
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
func (f *fileSystem) setPublishedAttr(node, id eggs.InodeID, s client.SetAttr) (a client.Attr, err error) {
	err = f.onVersions(node, id, func(version eggs.InodeID) error {
		now, err := f.client.SetAttr(f.ctx, version, s)
		if version == id {
			a = now
		}
		return err
	})
	return a, err
}

func (f *fileSystem) setPublishedXattr(node, id eggs.InodeID, name string, value []byte, create, replace bool) error {
	return f.onVersions(node, id, func(version eggs.InodeID) error {
		return f.client.SetXattr(f.ctx, version, name, value, create, replace)
	})
}

func (f *fileSystem) removePublishedXattr(node, id eggs.InodeID, name string) error {
	return f.onVersions(node, id, func(version eggs.InodeID) error {
		return f.client.RemoveXattr(f.ctx, version, name)
	})
}
