package gateway

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/setid"
)

// A new folder of a person's copy admits nobody whom the source's folder in its place keeps out. Some clients put the
// markers of the new folders before they copy the first file, so a folder may be new although it exists.

const (
	// newFolderAge is how long a folder without files counts as new. Copying a large tree can take hours.
	newFolderAge = 24 * time.Hour
	// newFolderDirs is how many directories a copy searches for a file. A tree with more empty ones counts as empty.
	newFolderDirs = 1000
)

// makeDirOfKey makes the directory at.dirs[depth] in parent.
func (g *Gateway) makeDirOfKey(
	ctx context.Context, bucket, parent eggs.InodeID, at place, depth int, o client.CreateOptions,
) (eggs.InodeID, error) {
	name := at.dirs[depth]
	if len(at.sources) == 0 {
		return makeDir(ctx, g, bucket, parent, name, o)
	}
	inherited, err := g.c.Inherited(ctx, parent, o, true)
	if err != nil {
		return 0, err
	}
	grants, err := g.closedFolder(ctx, bucket, at, depth, inheritedGrants(inherited))
	if err != nil {
		return 0, err
	}
	if grants == nil {
		return makeDir(ctx, g, bucket, parent, name, o)
	}
	o.Mode &^= 0o077 // it inherits as usual, but admits nobody until it has its group and its ACL
	dir, err := makeDir(ctx, g, bucket, parent, name, o)
	if err != nil {
		return 0, err
	}
	if err = g.c.setGrants(ctx, dir, *grants); err != nil {
		g.removeEmpty(ctx, parent, name) // the next try would leave it as it is
	}
	return dir, err
}

// closeNewFolder restricts the existing directory at.dirs[depth] as makeDirOfKey would, if it is new.
func (g *Gateway) closeNewFolder(
	ctx context.Context, bucket eggs.InodeID, at place, depth int, e client.Entry, o client.CreateOptions,
) error {
	if len(at.sources) == 0 || e.Attr == nil {
		return nil
	}
	grants, err := g.closedFolder(ctx, bucket, at, depth, grantsOf(e.Attr))
	if grants == nil {
		return err
	}
	if isNew, err := g.c.isNewFolder(ctx, e, o, localTime()); !isNew {
		return err
	}
	return g.c.setGrants(ctx, e.Target, *grants)
}

// isNewFolder reports whether a directory was recently created with o, has kept its mode and ACLs, and has no file
// below it. Its group does not count, since closing its parent may have changed the group that it would inherit.
func (c cluster) isNewFolder(ctx context.Context, e client.Entry, o client.CreateOptions, now eggs.Time) (bool, error) {
	if e.Attr.UID != o.UID || time.Duration(now-e.Time) > newFolderAge {
		return false, nil
	}
	p, err := c.Inherited(ctx, e.Attr.Owner, o, true)
	if err != nil || e.Attr.Mode != p.Mode || !maps.EqualFunc(posixACLs(e.Attr), p.ACLs, bytes.Equal) {
		return false, err
	}
	dirs := []eggs.InodeID{e.Target}
	for i := 0; i < len(dirs); i++ {
		for child, err := range client.Entries(ctx, c, dirs[i]) {
			if err != nil || !child.Target.IsDir() {
				return false, err
			}
			if len(dirs) < newFolderDirs {
				dirs = append(dirs, child.Target)
			}
		}
	}
	return true, nil
}

// setGrants gives a directory its group and its ACL. In between, it admits only its owner.
func (c cluster) setGrants(ctx context.Context, dir eggs.InodeID, grants acl.Grants) error {
	if _, err := c.SetAttr(ctx, dir, client.SetAttr{GID: &grants.GID, Mode: new(grants.Mode &^ 0o077)}); err != nil {
		return err
	}
	return c.SetXattr(ctx, dir, acl.Access, grants.AsACL().Encode(), false, false)
}

// closedFolder returns what the sources leave of the grants of the directory at.dirs[depth], or nil if they leave all.
func (g *Gateway) closedFolder(ctx context.Context, bucket eggs.InodeID, at place, depth int, grants acl.Grants) (
	closed *acl.Grants, _ error,
) {
	for _, s := range at.sources {
		source := s.Folders[depth]
		if source == nil || grants.Excess(*source)&(acl.Read|acl.Execute) == 0 {
			continue
		}
		above, err := g.grantsAbove(ctx, bucket, place{dirs: at.dirs[:depth]})
		if err != nil {
			return nil, err
		}
		gid := grants.GID
		if personOf(ctx).mayChgrp(source.GID) && mayPassOnGroup(grants, *source, above) {
			gid = source.GID
		}
		grants = grants.Restrict(*source, gid, above)
		closed = &grants
	}
	return closed, nil
}

// mayPassOnGroup reports whether a new folder can have the group of its source. A set-group-id folder gives that group
// to its files. Their users stay the same only if whoever enters the folder is a member of both groups.
func mayPassOnGroup(folder, source acl.Grants, above []acl.Grants) bool {
	admitsOnly := func(dir acl.Grants, gid uint32) bool {
		return dir.Excess(acl.Grants{Mode: 0o070, GID: gid})&acl.Execute == 0
	}
	isBelowGroup := slices.ContainsFunc(above, func(dir acl.Grants) bool {
		return dir.Mode&0o010 != 0 && admitsOnly(dir, folder.GID)
	})
	return folder.Mode&setid.Group == 0 || isBelowGroup && admitsOnly(source, source.GID)
}
