package client

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/setid"
	"eggsfs/wire"
)

// Permissions are the mode, the ACLs and the group of an inode.
type Permissions struct {
	Mode uint32
	ACLs map[string][]byte // as extended attributes; nil: none
	GID  uint32
}

// Groups are the supplementary groups of a user.
type Groups interface {
	Contains(gid uint32) bool
}

// Inherited returns the permissions that a file, or with isDir a directory, gets if it is created in dir now.
func (c *Client) Inherited(ctx context.Context, dir eggs.InodeID, o CreateOptions, isDir bool) (Permissions, error) {
	p, err := c.inherited(ctx, dir, o, isDir)
	return p, fail("Inherited", dir, "", err)
}

// inherited applies the rules of inheritance for every method that creates an inode.
func (c *Client) inherited(ctx context.Context, dir eggs.InodeID, o CreateOptions, isDir bool) (Permissions, error) {
	var from parentDir
	if !o.NoInherit && !dir.IsAnchor() {
		var err error
		if from, err = c.parentDir(ctx, dir); err != nil {
			return Permissions{}, err
		}
	}
	mode, gid := from.Inherit(setid.Creator{UID: o.UID, GID: o.GID, Groups: o.Groups}, o.Mode, isDir)
	defaultACL, _ := acl.Parse(from.defaultACL) // the shard has validated it
	access, mode := defaultACL.Inherit(mode, o.Umask)
	p := Permissions{Mode: mode, ACLs: acl.With(nil, acl.Access, access), GID: gid}
	if isDir {
		p.ACLs = acl.With(p.ACLs, acl.Default, defaultACL)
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

// parentDir is what a directory passes on to the inodes that are created in it.
type parentDir struct {
	setid.Parent
	defaultACL []byte
}

func parentDirOf(a *Attr) parentDir {
	return parentDir{setid.Parent{Mode: a.Mode, GID: a.GID}, a.Xattrs[acl.Default]}
}

// parentDir returns the current state of a directory under a lease, and otherwise that in the latest reply. Resolving
// a path gets such a reply, so this costs no request, and no operation on a path uses a stale group or ACL.
func (c *Client) parentDir(ctx context.Context, dir eggs.InodeID) (parentDir, error) {
	if c.leased != nil {
		if a, ok := c.leased.cachedAttr(dir); ok {
			return parentDirOf(&a), nil
		}
	}
	if p, ok := c.policy.parents.get(dir); ok {
		return p, nil
	}
	a, err := c.meta.stat(ctx, dir)
	return parentDirOf(&a), err
}

// parentCache has the parentDir of the directories that were in recent replies.
type parentCache struct {
	mu    sync.Mutex // makes the comparison in add atomic
	byDir lru.Cache[eggs.InodeID, seenParent]
}

type seenParent struct {
	parentDir
	ctime eggs.Time
	until time.Time
}

// note records the attributes in a reply. a may be nil, or those of a file.
func (d *parentCache) note(a *wire.Attr) {
	if id := eggs.InodeID(a.GetId()); id.IsDir() {
		d.add(id, parentDir{setid.Parent{Mode: a.Mode, GID: a.Gid}, a.Xattrs[acl.StoredDefault]}, eggs.Time(a.Ctime))
	}
}

// add records the state that a directory had at a ctime, unless a later one is known.
func (d *parentCache) add(dir eggs.InodeID, p parentDir, ctime eggs.Time) {
	seen := seenParent{p, ctime, time.Now().Add(PolicyKeep)}
	d.mu.Lock()
	defer d.mu.Unlock()
	if old, ok := d.byDir.Peek(dir); !ok || old.ctime <= seen.ctime || time.Now().After(old.until) {
		d.byDir.Add(dir, seen)
	}
}

func (d *parentCache) get(dir eggs.InodeID) (parentDir, bool) {
	seen, ok := d.byDir.Get(dir)
	return seen.parentDir, ok && time.Now().Before(seen.until)
}

func (d *parentCache) forget(dir eggs.InodeID) { d.byDir.Remove(dir) }
