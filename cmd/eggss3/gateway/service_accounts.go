package gateway

import (
	"context"
	"slices"
	"strings"

	"github.com/versity/versitygw/auth"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// An account without a user ignores the permissions of files. Services have such accounts, and so has everybody whose
// account was added up to 0.7. This file has their exceptions in the directories of users. Persons need none of them:
// see access.go.

// ofUsersSuffix is lifecycleSuffix for an empty file, which says that a bucket's directory belonged to a user or a
// group before the account got it.
const ofUsersSuffix = ".of-users"

// isOfUsers reports whether a bucket has that file.
func (g *Gateway) isOfUsers(ctx context.Context, bucket eggs.InodeID) (bool, error) {
	return g.hasSettingsFile(ctx, bucket, ofUsersSuffix)
}

// protectUsers precedes a grant. Where accounts have users, homes and team directories have never had an owner, and so
// get that file now. It returns an S3 error.
func (g *Gateway) protectUsers(ctx context.Context, name string) error {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return err
	}
	s, _, err := g.settings(ctx, bucket)
	if err != nil || s.owner != "" {
		return g.fail(err)
	}
	dir, err := g.c.Stat(ctx, bucket)
	isRoots := dir.UID == 0 && dir.GID == 0
	if err != nil || isRoots {
		return g.fail(err)
	}
	accounts, err := g.users.List(ctx)
	if slices.ContainsFunc(accounts, func(u users.User) bool { return u.Login != "" }) {
		err = writeSettingsFile(ctx, g, bucket.String()+ofUsersSuffix, nil, nil)
	}
	return g.fail(err)
}

// ActingIn returns an account as it acts in a bucket that it owns. Without a uid of its own, it acts as the user whose
// directory that is. It returns an S3 error.
func (g *Gateway) ActingIn(ctx context.Context, name string, a auth.Account) (auth.Account, error) {
	u, err := g.user(ctx, a.Access)
	if err != nil || u.HasUID() {
		return a, g.fail(err)
	}
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return a, err
	}
	dir, err := g.c.Stat(ctx, bucket)
	if err == nil && dir.UID != 0 && dir.UID != u.UID {
		a.UserID, a.GroupID = int(dir.UID), int(dir.GID)
	}
	return a, g.fail(err)
}

// copiesMode reports whether a new copy gets the mode of its source. It returns an S3 error.
func (g *Gateway) copiesMode(ctx context.Context, buckets ...string) (bool, error) {
	if personOf(ctx) != nil {
		return true, nil
	}
	for _, name := range buckets {
		bucket, err := g.bucket(ctx, name)
		if err != nil {
			return false, err
		}
		if ofUsers, err := g.isOfUsers(ctx, bucket); ofUsers || err != nil {
			return ofUsers, g.fail(err)
		}
	}
	return false, nil
}

// keepsPermissions reports whether a put keeps the owner and permissions of the file that it replaces, as cp does. For
// a person it does. In the directories of users it does, unless the file is root's and public. Elsewhere it does if not
// everyone can read the file, but one with an ACL follows the default ACL, unless that gives its mode a further read
// bit.
func (g *Gateway) keepsPermissions(
	ctx context.Context, bucket eggs.InodeID, at place, old *client.Attr,
) (bool, error) {
	const othersRead = 0o044
	if old == nil || old.ID.Kind() != eggs.KindFile {
		return false, nil
	}
	if personOf(ctx) != nil {
		return true, nil
	}
	isPublic := old.Mode&othersRead == othersRead
	switch ofUsers, err := g.isOfUsers(ctx, bucket); {
	case ofUsers || err != nil:
		return !isPublic || old.UID != 0, err
	case isPublic, old.Xattrs[client.AccessACL] == nil:
		return !isPublic, nil
	}
	p, err := g.c.inheritedAt(ctx, bucket, at, fileMode)
	return len(p.ACLs) == 0 || p.Mode&^old.Mode&othersRead != 0, err
}

// isPrivateFrom reports whether an inode gives no rights to a user, whatever his groups. uid is nil for an unsigned
// request.
func isPrivateFrom(a *client.Attr, uid *uint32) bool {
	if a == nil {
		return false
	}
	isOwner := uid != nil && *uid == a.UID
	if isOwner || a.Mode&0o7 != 0 {
		return false
	}
	mask, list := a.Mode>>3&0o7, acl.Of(a.Xattrs, acl.Access)
	if list == nil {
		return mask == 0
	}
	return !slices.ContainsFunc(list, func(e acl.Entry) bool {
		isNamed := e.Tag == acl.User && uid != nil && e.ID == *uid
		return (isNamed || e.Tag == acl.Group || e.Tag == acl.OwningGroup) && e.Rights&mask != 0
	})
}

// checkOwnerOnly refuses to read a file in a user's or team's directory that only another user can read on a mount,
// because it or a directory of its key has no rights for group and others. file may be nil. For an old version, all
// directories count that have had those names, and so does the present file. It returns an S3 error.
func (g *Gateway) checkOwnerOnly(ctx context.Context, name, key string, file *client.Attr, isOld bool) error {
	if personOf(ctx) != nil {
		return nil
	}
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return err
	}
	if ofUsers, err := g.isOfUsers(ctx, bucket); !ofUsers {
		return g.fail(err)
	}
	u, err := g.user(ctx, accountOf(ctx).Access)
	isSigned := u.Access != ""
	isExempt := isSigned && (u.Admin || !u.HasUID() || u.UID == 0)
	if err != nil || isExempt {
		return g.fail(err)
	}
	p, _ := placeOf(key) // the object has been found
	attrs, err := g.c.directoriesOf(ctx, bucket, p, isOld)
	var uid *uint32
	if isSigned {
		uid = &u.UID
	}
	var present client.Entry
	if isOwn := isSigned && file != nil && file.UID == u.UID; err == nil && isOld && file != nil && !isOwn {
		_, present, err = g.at(ctx, bucket, p)
	}
	excludes := func(a *client.Attr) bool { return isPrivateFrom(a, uid) }
	if err == nil && slices.ContainsFunc(append(attrs, file, present.Attr), excludes) {
		return accessDenied("Only its owner may read this file, by its mode or that of a directory above it.")
	}
	return g.fail(err)
}

// directoriesOf returns the directories between a bucket and a place. With past, it includes all former ones.
func (c cluster) directoriesOf(ctx context.Context, bucket eggs.InodeID, p place, past bool) (
	all []*client.Attr, _ error,
) {
	parents := []eggs.InodeID{bucket}
	for _, name := range p.dirs {
		var next []eggs.InodeID
		add := func(a *client.Attr) {
			if a != nil && a.ID.IsDir() && !slices.Contains(next, a.ID) {
				all, next = append(all, a), append(next, a.ID)
			}
		}
		for _, parent := range parents {
			var versions []client.Version
			e, err := c.Lookup(ctx, parent, name)
			if past && unlessGone(err) == nil {
				versions, err = c.AllVersions(ctx, parent, strings.Clone(name))
			}
			if unlessGone(err) != nil {
				return nil, err
			}
			add(e.Attr)
			for _, v := range versions {
				add(v.Attr)
			}
		}
		parents = next
	}
	return all, nil
}
