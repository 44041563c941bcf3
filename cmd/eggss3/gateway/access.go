package gateway

import (
	"cmp"
	"context"
	"errors"
	"math"

	"eggsfs/client"
	"eggsfs/eggs"
	pastaccess "eggsfs/internal/client/past"
	"eggsfs/internal/model/acl"
)

// maxDepth bounds the directories above one. Concurrent moves can leave a cycle among cached parents.
const maxDepth = 4096

const sticky = 0o1000

var (
	errPermission = accessDenied("The permissions of the file, or of a directory above it, deny this to your user.")
	errVolume     = accessDenied("The directory is a volume, which your user can enter only as a bucket with an owner.")
	errNotManager = accessDenied("This needs an admin, or the bucket's owner if its user owns the directory too. " +
		"Homes and team directories usually have no owner in S3.")
	errKeepsVersions = accessDenied("Only admins can delete versions in a bucket without an owner.")
)

// isDenial reports whether permit has refused.
func isDenial(err error) bool { return errors.Is(err, errPermission) || errors.Is(err, errVolume) }

func (p *Person) may(a *client.Attr, want uint32) bool {
	g := acl.Grants{Mode: a.Mode, GID: a.GID, ACL: acl.Of(a.Xattrs, acl.Access)}
	return g.Permits(a.UID, p.Credentials, want)
}

func (p *Person) owns(a *client.Attr) bool { return p.UID == 0 || p.UID == a.UID }

// A verb is the kernel's rule for a command. It decides by a directory and the file in it, which may be nil.
type verb func(p *Person, dir, file *client.Attr) bool

func asCd(*Person, *client.Attr, *client.Attr) bool { return true }

func asLs(p *Person, dir, _ *client.Attr) bool { return p.may(dir, acl.Read) }

func asCat(p *Person, _, file *client.Attr) bool { return p.may(file, acl.Read) }

func asChmod(p *Person, _, file *client.Attr) bool { return p.owns(file) }

func asSetfattr(p *Person, _, file *client.Attr) bool {
	return p.may(file, acl.Write) && (!file.ID.IsDir() || file.Mode&sticky == 0 || p.owns(file))
}

// asRm is also the rule for creating a name.
func asRm(p *Person, dir, file *client.Attr) bool {
	return p.may(dir, acl.Write|acl.Execute) && (file == nil || dir.Mode&sticky == 0 || p.owns(dir) || p.owns(file))
}

func asCp(p *Person, dir, file *client.Attr) bool {
	if file != nil && !file.ID.IsDir() && isObject(file) {
		return p.may(file, acl.Write)
	}
	return asRm(p, dir, file)
}

// asPurge is the rule for destroying a version, which no mount can do.
func asPurge(p *Person, dir, file *client.Attr) bool {
	return asRm(p, dir, file) && (file == nil || p.owns(file))
}

// permit refuses what the person of a request could not do on a mount, and is the only function that decides that for
// the present. It returns an S3 error, or Kind NotExist if the directory is gone.
//
// Callers pass the directory and the file that they are about to use, so that no rename can come between. The
// directories are checked from there up to the root. dir is 0 if the caller has had them checked, as Gateway.at does.
func (g *Gateway) permit(ctx context.Context, dir eggs.InodeID, file *client.Attr, allows verb) error {
	p := personOf(ctx)
	if p == nil {
		return nil
	}
	var parent *client.Attr
	for id, depth := dir, 0; id != 0; depth++ {
		a, err := g.c.Stat(ctx, id)
		if err == nil && a.IsVolume() {
			err = g.checkVolume(ctx, &a)
		}
		switch {
		case err != nil:
			return err
		case depth == maxDepth:
			return eggs.Busy
		case !p.may(&a, acl.Execute):
			return errPermission
		case parent == nil:
			parent = new(a)
		}
		if id = cmp.Or(a.Owner, a.LastOwner); a.ID == g.c.Root() {
			break
		}
	}
	if !allows(p, parent, file) {
		return errPermission
	}
	return nil
}

// checkVolume refuses a volume, as mounts do, unless the gateway lies in it, or it is a bucket with an owner. That
// owner has then granted the request.
func (g *Gateway) checkVolume(ctx context.Context, root *client.Attr) error {
	top, err := g.c.Walk(ctx, g.top)
	if err != nil || top.Volume == root.ID {
		return err
	}
	s, _, err := g.settings(ctx, root.ID)
	if err == nil && (root.Owner != top.ID || s.owner == "") {
		return errVolume
	}
	return err
}

// permitVersion refuses a version that the person of a request could not read in .snapshot.
func (g *Gateway) permitVersion(ctx context.Context, v *version) error {
	p := personOf(ctx)
	if p == nil || v.deleted() {
		return nil
	}
	if err := g.permit(ctx, v.Dir, nil, asCd); err != nil || v.Current {
		return err
	}
	at := pastaccess.Place{At: cmp.Or(v.ended, math.MaxInt64) - 1, Dir: v.Dir, Name: v.Name}
	err := g.past.CheckOpen(ctx, p.Credentials, at, v.Attr.ID, acl.Read)
	if errors.Is(err, eggs.Permission) || errors.Is(err, eggs.Stale) {
		return errPermission
	}
	return err
}

// permitChange is permit for the attributes of what Gateway.find has returned. An old version is read-only on a mount,
// so a request with a version id changes only a person's own files. It returns an S3 error.
func (g *Gateway) permitChange(ctx context.Context, file *client.Attr, version string) error {
	if version != "" {
		return g.permit(ctx, 0, file, asChmod)
	}
	return g.permit(ctx, 0, file, asSetfattr)
}

// Enter refuses a bucket that the person of a request may not search. With manages, the request changes the bucket's
// settings. It returns an S3 error.
func (g *Gateway) Enter(ctx context.Context, name string, manages bool) error {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return err
	}
	if err := g.permit(ctx, bucket, nil, asCd); err != nil || !manages {
		return g.fail(err)
	}
	s, _, err := g.settings(ctx, bucket)
	if err != nil {
		return g.fail(err)
	}
	isOwner := s.owner != "" && s.owner == accountOf(ctx).Access
	ownsDir := func(p *Person, dir, _ *client.Attr) bool { return isOwner && p.owns(dir) }
	if err = g.permit(ctx, bucket, nil, ownsDir); isDenial(err) {
		return errNotManager
	}
	return g.fail(err)
}
