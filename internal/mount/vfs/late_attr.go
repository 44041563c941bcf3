package vfs

import (
	"errors"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/inherit"
	"eggsfs/internal/model/setid"
)

// This file keeps a change of attributes that races with a link which inherits none. Gateways and other clients publish
// that way, and so does a mount that replaces another version than the one it began from. The publisher looks at the
// replaced version again, and whoever has changed attributes looks for a newer version.

// mergeLateAttr gives the version that was just published what was changed of the last one while it was sent. io is
// held.
func (f *file) mergeLateAttr(link *client.Succession) error {
	fs := f.fs
	if f.base.ID == 0 || link.Link.Inherits {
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
	changed, gone := inherit.DiffXattrs(sent.Xattrs, a.Xattrs)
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
		_, failed := fs.client.SetAttr(f.forWriters(), f.id, client.SetAttr{Mode: &a.Mode, UID: &a.UID, GID: &a.GID})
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
	if setid.Clear(now.Mode) != setid.Clear(sent.Mode) {
		f.attr.Mode = now.Mode
	} else if now.Mode != sent.Mode { // perhaps only the side effect of a chown(2)
		f.attr.Mode = setid.Clear(f.attr.Mode) | now.Mode&^setid.Clear(now.Mode)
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

// forEachVersion repeats a change of the version id of a node on those that have replaced it without inheriting. These
// may have the change already. What replaces a write-once file without hard links may be an unrelated file.
func (fs *FS) forEachVersion(node, id eggs.InodeID, change attrChange) error {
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
		if next, sealed, err := fs.client.Successor(fs.ctx, id); next != 0 || sealed || err != nil {
			return err
		}
		id, err = fs.changeCurrent(node, a.ID, change)
		if err != nil && !errors.Is(err, eggs.Exist) && !errors.Is(err, eggs.NotExist) {
			return err
		}
	}
	return nil
}

// newestVersion returns the current version of the file that had the version id at a name, or nil.
func (fs *FS) newestVersion(at dentry, id, first eggs.InodeID) (*client.Attr, error) {
	if at.inAnchor() {
		e, err := fs.entryAt(fs.ctx, at)
		return e.Attr, err
	}
	a, err := fs.lookupVersion(fs.ctx, at, first)
	if a == nil && err == nil { // another mount may have linked the file, and removed this name
		return fs.findLinked(fs.ctx, at, id, versionsOf(first))
	}
	return a, err
}
