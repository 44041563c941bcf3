package vfs

import (
	"maps"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// attrs are the attributes of what will be published.
type attrs struct {
	attr   client.Attr       // its ID is the node
	xattrs map[string][]byte // the permission bits of attr override those of an access ACL

	writtenAt eggs.Time // the modification time that the mount has chosen last; 0: a program has set one since

	// Changing these takes io as well, so that either lock is enough to read them.
	base           client.Attr // of the published version that this one replaces, as last merged; ID 0: there is none
	baseChanges    uint64      // calls of changeBase
	accessDeferred bool        // wider permissions wait for the publish (attr_widen.go)

	observed *client.Attr // of the published version, if it was seen after the last change of base
}

// initialAttrs returns those of a new writer's file, which may have inherited an ACL.
func initialAttrs(w Writer) attrs {
	a, now := w.Attr(), eggs.TimeOf(time.Now())
	return attrs{
		attr:   client.Attr{ID: w.ID(), Mode: a.Mode, UID: a.UID, GID: a.GID, Mtime: now, Atime: now, Ctime: now},
		xattrs: maps.Clone(a.Xattrs), writtenAt: now,
	}
}

// snapshot returns a copy. meta is held.
func (own *attrs) snapshot() client.Attr {
	a := own.attr
	a.Xattrs = acl.With(own.xattrs, acl.Access, acl.Of(own.xattrs, acl.Access).Chmod(a.Mode))
	return a
}

// currentAttr returns the attributes, with the node's id.
func (f *file) currentAttr() client.Attr {
	f.meta.Lock()
	defer f.meta.Unlock()
	return f.snapshot()
}

// setAttr changes attributes of the open file, and of what was published of it.
func (f *file) setAttr(s client.SetAttr, c Caller) (client.Attr, error) {
	f.io.Lock()
	defer f.io.Unlock()
	f.noteWriter(c.UID)
	visible := s // the part for the version that other mounts see
	if f.info().unpublished && (s.Mode != nil || s.UID != nil || s.GID != nil) {
		if err := f.catchUpAttr(); err != nil {
			return client.Attr{}, err
		}
		next := f.currentAttr()
		setAccess(&next, s)
		deferred, err := f.beforeWidening(&next)
		if err != nil {
			return client.Attr{}, err
		}
		if deferred {
			visible.Mode, visible.UID, visible.GID = nil, nil, nil
		}
	}
	if st := f.info(); !st.unpublished {
		a, err := f.fs.setPublishedAttr(c.UID, f.node, st.id, s)
		if err == nil {
			f.adoptAttr(&a)
		}
		return a, err
	}
	if err := f.setVisibleAttr(visible, c.PID); err != nil {
		return client.Attr{}, err
	}
	if s.Atime != nil { // a queued read of the replaced file would pass on to this one
		f.fs.reads.queue.Forget(f.base.ID)
	}
	if s.Mode != nil || s.UID != nil || s.GID != nil {
		f.outdateCheckpoint()
	}
	f.claim.AttrSet()
	f.setOwnAttr(s)
	return f.shownAttr(), nil
}

// setOwnAttr changes the attributes that only this mount has, and returns them.
func (f *file) setOwnAttr(s client.SetAttr) client.Attr {
	now := eggs.TimeOf(time.Now())
	f.meta.Lock()
	defer f.meta.Unlock()
	a := &f.attr
	a.Ctime = now
	setAccess(a, s)
	if s.Mtime != nil {
		a.Mtime, f.writtenAt = *s.Mtime, 0
	}
	set(&a.Atime, s.Atime)
	if s.MtimeNow {
		a.Mtime = now
	}
	if s.AtimeNow {
		a.Atime = now
	}
	return f.snapshot()
}

func set[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

// adoptAttr makes the attributes of the published file those with which a new version begins, and shows them under the
// node's id.
func (f *file) adoptAttr(a *client.Attr) {
	f.meta.Lock()
	defer f.meta.Unlock()
	a.Versioning.History = historyOf(a)
	f.observed = nil
	a.ID = f.node
	f.attr = *a
	f.xattrs = maps.Clone(a.Xattrs)
}
