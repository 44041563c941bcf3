package gateway

import (
	"bytes"
	"context"
	"maps"

	"eggsfs/client"
	"eggsfs/eggs"
)

// The gateway creates files as a program with this umask does, so a default POSIX ACL takes the place of the umask.
const (
	fileMode = 0o666
	dirMode  = 0o777
	umask    = 0o022
)

// ofUpload returns the options for a file of an upload. Only its owner can read that on a mount, since the directory of
// the key may allow less than the bucket.
func ofUpload(ctx context.Context) client.CreateOptions {
	o := owned(ctx, 0o600)
	o.NoInherit = true
	return o
}

func isPOSIXACL(attr string) bool { return attr == client.AccessACL || attr == client.DefaultACL }

// posixACLs returns the attributes of an inode that are POSIX ACLs.
func posixACLs(a *client.Attr) map[string][]byte {
	x := maps.Clone(a.Xattrs)
	maps.DeleteFunc(x, func(name string, _ []byte) bool { return !isPOSIXACL(name) })
	return x
}

// isAsCreated reports whether a directory has the owner, group, mode and ACLs that it would get in parent now.
func (c cluster) isAsCreated(ctx context.Context, parent eggs.InodeID, dir *client.Attr, o client.CreateOptions) bool {
	if dir.UID != o.UID {
		return false
	}
	p, err := c.Inherited(ctx, parent, o, true)
	return err == nil && dir.GID == p.GID && dir.Mode == p.Mode && maps.EqualFunc(posixACLs(dir), p.ACLs, bytes.Equal)
}

// permissionsAt returns those of an object that is put at a place now. The missing directories of its key would pass on
// the group and the default ACL of the last one that exists.
func (c cluster) permissionsAt(ctx context.Context, bucket eggs.InodeID, at place) (client.Permissions, error) {
	dir := bucket
	for _, name := range at.dirs {
		e, err := c.Lookup(ctx, dir, name)
		if unlessGone(err) != nil {
			return client.Permissions{}, err
		}
		if err != nil || !e.Target.IsDir() {
			break
		}
		dir = e.Target
	}
	return c.Inherited(ctx, dir, owned(ctx, fileMode), false)
}

// countInherited adds the ACL that its file has inherited to the attributes of an object, since they share one limit.
// It returns an S3 error.
func (o *newObject) countInherited(file client.Attr) error {
	if o.restores != nil {
		return nil
	}
	delete(o.xattrs, client.AccessACL) // of an earlier try
	acl := file.Xattrs[client.AccessACL]
	if acl == nil {
		return nil
	}
	o.xattrs[client.AccessACL] = acl
	return checkXattrSize(o.xattrs)
}
