package gateway

import (
	"context"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// stagedPrefix, followed by the id of an upload, is the temporary name of an object that is completed with If-Match.
// Only a rename within one directory can require that it replaces a certain file, so such an object first moves to the
// directory of its key under this name. A repeated request continues from there, and the end of the upload removes it.
const stagedPrefix = hidden + "-"

// isStaged reports whether a name is the temporary name of an object.
func isStaged(name string) bool {
	id, ok := strings.CutPrefix(name, stagedPrefix)
	return ok && isUploadID(id)
}

// assembled is the object of an upload that does not have its key yet.
type assembled struct {
	attr   *client.Attr
	dir    eggs.InodeID
	name   string
	target eggs.InodeID // of its temporary name, which a mount may have made a hard link
}

// staged returns the object of an upload if it has its temporary name, otherwise nil.
func (g *Gateway) staged(ctx context.Context, u *upload, p place) (*assembled, error) {
	p.name = stagedPrefix + u.id
	dir, e, err := g.at(withoutPerson(ctx), u.bucket, p) // who has lost access since can still abort
	if err != nil || e.Attr == nil {
		return nil, err
	}
	return &assembled{attr: e.Attr, dir: dir, name: p.name, target: e.Target}, nil
}

// assemble returns the object of an upload, and joins its parts unless an earlier request has.
func (g *Gateway) assemble(ctx context.Context, u *upload, p place, what *plan) (*assembled, error) {
	if o, err := g.staged(ctx, u, p); o != nil || err != nil {
		return o, err
	}
	a, err := g.join(ctx, u, p, what)
	return &assembled{attr: a, dir: u.dir, name: uploadObject}, err
}

// replace makes a move that gives an object the name of the file old. Kind Conflict if the name no longer refers to
// that file.
func (g *Gateway) replace(ctx context.Context, u *upload, m client.Move, old eggs.InodeID) error {
	temporary := stagedPrefix + u.id
	if m.FromDir != m.ToDir {
		if err := g.c.Rename(ctx, m.FromDir, m.From, m.ToDir, temporary, false); err != nil {
			return err
		}
	}
	m.FromDir, m.From, m.Replaces = m.ToDir, temporary, old
	return g.c.Move(ctx, m)
}

// unstage moves an object that did not get its key back into its upload, which can be completed again or aborted.
func (g *Gateway) unstage(ctx context.Context, u *upload, p place) error {
	o, err := g.staged(ctx, u, p)
	if o == nil {
		return err
	}
	if err = g.c.Rename(ctx, o.dir, o.name, u.dir, uploadObject, false); err == nil {
		g.prune(ctx, u.bucket, p.dirs, owned(ctx, dirMode))
	}
	return unlessGone(err)
}

// removeStaged removes the object that an interrupted request left under its temporary name.
func (g *Gateway) removeStaged(ctx context.Context, u *upload) error {
	p, err := placeOf(u.key)
	if err != nil {
		return nil // the upload has no key: it never began, or it was completed
	}
	o, err := g.staged(ctx, u, p)
	if o == nil {
		return err
	}
	if err = g.c.Unlink(ctx, o.dir, o.name, o.target); err == nil {
		g.prune(ctx, u.bucket, p.dirs, owned(ctx, dirMode))
	}
	return unlessGone(err)
}
