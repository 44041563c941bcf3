package client

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// The extended attributes that hold POSIX ACLs, in the binary format of Linux. They behave as they do there: setting
// the access ACL changes the mode, a change of the mode changes the access ACL, and the group bits of Attr.Mode are its
// mask. Setting an empty value removes an ACL, and removing an absent one is no error. SetXattr fails with Kind Invalid
// for a malformed ACL, with TooLarge for one of more than 200 entries, and with Version while a node is too old.
const (
	AccessACL  = acl.Access
	DefaultACL = acl.Default // of a directory: what is created in it inherits this
)

// ModeWithoutACL returns the mode for a copy that does not get the access ACL. Its group bits are the rights of the
// owning group, and not the mask.
func (a *Attr) ModeWithoutACL() uint32 { return acl.Of(a.Xattrs, acl.Access).StoredMode(a.Mode) }

// Permissions are the mode and the ACLs of an inode.
type Permissions struct {
	Mode uint32
	ACLs map[string][]byte // as extended attributes; nil: none
}

// Inherited returns the permissions that a file, or with isDir a directory, gets if it is created in dir now.
func (c *Client) Inherited(ctx context.Context, dir eggs.InodeID, o CreateOptions, isDir bool) (Permissions, error) {
	p, err := c.inherited(ctx, dir, o, isDir)
	return p, fail("Inherited", dir, "", err)
}

func (c *Client) inherited(ctx context.Context, dir eggs.InodeID, o CreateOptions, isDir bool) (Permissions, error) {
	var parent acl.ACL
	if !o.NoInherit && !dir.IsAnchor() {
		var err error
		if parent, err = c.defaultACL(ctx, dir); err != nil {
			return Permissions{}, err
		}
	}
	access, mode := parent.Inherit(o.Mode, o.Umask)
	p := Permissions{mode, acl.With(nil, acl.Access, access)}
	if isDir {
		p.ACLs = acl.With(p.ACLs, acl.Default, parent)
	}
	return p, nil
}

// namedValues converts the ACLs for a Mkdir.
func (p Permissions) namedValues() (all []*wire.NamedValue) {
	for _, name := range []string{acl.Access, acl.Default} {
		if value := p.ACLs[name]; value != nil {
			all = append(all, &wire.NamedValue{Name: name, Value: value})
		}
	}
	return all
}

// defaultACL returns that of a directory: the current one under a lease, and otherwise the one in the latest reply.
// Resolving a path gets such a reply, so this costs no request, and no operation on a path uses a stale ACL.
func (c *Client) defaultACL(ctx context.Context, dir eggs.InodeID) (acl.ACL, error) {
	if c.leased != nil {
		if a, ok := c.leased.cachedAttr(dir); ok {
			return acl.Of(a.Xattrs, acl.Default), nil
		}
	}
	if l, ok := c.policy.acls.get(dir); ok {
		return l, nil
	}
	a, err := c.meta.stat(ctx, dir)
	return acl.Of(a.Xattrs, acl.Default), err
}

// defaultACLs has the default ACLs of the directories that were in recent replies.
type defaultACLs struct {
	mu    sync.Mutex // makes the comparison in add atomic
	byDir lru.Cache[eggs.InodeID, seenACL]
}

type seenACL struct {
	value []byte
	ctime eggs.Time
	until time.Time
}

// note records the attributes in a reply. a may be nil, or those of a file.
func (d *defaultACLs) note(a *wire.Attr) {
	if id := eggs.InodeID(a.GetId()); id.IsDir() {
		d.add(id, a.Xattrs[acl.StoredDefault], eggs.Time(a.Ctime))
	}
}

// add records the ACL that a directory had at a ctime, unless a later one is known.
func (d *defaultACLs) add(dir eggs.InodeID, value []byte, ctime eggs.Time) {
	seen := seenACL{value, ctime, time.Now().Add(PolicyKeep)}
	d.mu.Lock()
	defer d.mu.Unlock()
	if old, ok := d.byDir.Peek(dir); !ok || old.ctime <= seen.ctime || time.Now().After(old.until) {
		d.byDir.Add(dir, seen)
	}
}

func (d *defaultACLs) get(dir eggs.InodeID) (acl.ACL, bool) {
	seen, ok := d.byDir.Get(dir)
	l, _ := acl.Parse(seen.value) // the shard has validated it
	return l, ok && time.Now().Before(seen.until)
}

// setACL is SetXattr for an ACL. The shard changes the mode with it.
func (c *Client) setACL(ctx context.Context, id eggs.InodeID, name string, value []byte) error {
	if _, err := acl.Parse(value); err != nil {
		return err
	}
	if err := c.CheckACLs(ctx); err != nil {
		return err
	}
	err := c.onVersion(ctx, id, func(id eggs.InodeID) error { return c.setXattr(ctx, id, name, value, false, false) })
	if name == acl.Default {
		c.policy.acls.byDir.Remove(id)
	}
	return err
}

// setXattrs replaces the extended attributes. An access ACL among them decides the permission bits.
func (a *pendingAttrs) setXattrs(x map[string][]byte) {
	value, given := x[acl.Access]
	l, err := acl.Parse(value)
	if !given {
		l = a.inherited.Chmod(a.Mode)
	}
	if len(x[acl.Default]) > 0 {
		err = eggs.E("", eggs.Invalid, "only a directory has a default ACL")
	}
	if l != nil || a.Xattrs[acl.Access] != nil {
		a.Mode, a.changed = l.Mode(a.Mode), a.changed|setMode
	}
	a.Xattrs, a.aclErr = acl.With(x, acl.Access, l.Extended()), err
	delete(a.Xattrs, acl.Default)
}

// checkACL refuses to link a file whose ACL cannot be stored.
func (f *transientFile) checkACL(ctx context.Context) error {
	f.mu.Lock()
	err, hasACL := f.attrs.aclErr, f.attrs.Xattrs[acl.Access] != nil
	f.mu.Unlock()
	if err == nil && hasACL {
		err = f.c.CheckACLs(ctx)
	}
	return err
}
