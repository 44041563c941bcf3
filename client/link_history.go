package client

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// A name has one edge for as long as it is a hard link, whereas the versions of its file are edges of the anchor. This
// file merges the two histories, and restores what they retain.

// withLinkedVersions splits each link among the edges of a name into the versions that its file had meanwhile. at is as
// in versionsSince.
func (c *Client) withLinkedVersions(ctx context.Context, edges []Version, at eggs.Time) ([]Version, error) {
	var all []Version
	anchors := map[eggs.InodeID][]Version{}
	for _, link := range edges {
		if !link.mayHaveChanged() {
			all = append(all, link)
			continue
		}
		if _, known := anchors[link.Anchor]; !known {
			since := at
			if at != 0 {
				since = max(at, link.From)
			}
			versions, err := c.edgesSince(ctx, link.Anchor, eggs.AnchorName, since)
			if errkind.IgnoreNotExist(err) != nil { // otherwise the anchor has been collected
				return nil, err
			}
			anchors[link.Anchor] = versions
		}
		parts := splitLink(link, anchors[link.Anchor])
		if n := len(all); n > 0 && all[n-1].To == link.From && parts[0].From > link.From {
			all = append(all, Version{ // without it, the name would seem to have been removed
				Name: link.Name, Target: link.Target, From: link.From, To: parts[0].From,
				Anchor: link.Anchor, Shared: true,
			})
		}
		all = append(all, parts...)
	}
	if at == 0 {
		all = all[max(0, len(all)-maxVersions):]
	}
	return all, nil
}

// mayHaveChanged reports whether the version is a link whose file may have had other versions during its interval.
func (v Version) mayHaveChanged() bool {
	if v.Anchor == 0 || v.Target.Kind() != eggs.KindFile || v.Attr == nil {
		return false
	}
	frozen := v.Attr.ID == v.Target
	return !frozen || v.Attr.Frozen.Since > v.From
}

// splitLink returns a link's part of the versions of its anchor. The last one is the link itself, which stands for the
// content that its Target has. That content may be newer than the end of the link, since a link is frozen only later,
// and not at all if it was renamed. Its interval is empty then.
func splitLink(link Version, versions []Version) (parts []Version) {
	link.edge = link.From
	for _, v := range versions {
		if v.To != 0 && v.To <= link.From || link.To != 0 && v.From >= link.To {
			continue
		}
		from, to, ender := max(v.From, link.From), v.To, v
		if to == 0 || link.To != 0 && link.To < to {
			to, ender = link.To, link
		}
		if to == 0 || v.Attr != nil && v.Attr.ContentID() == link.Attr.ContentID() {
			v = link
		} else {
			v.Shared, v.Until = true, cmp.Or(v.Until, link.Until)
		}
		v.Name, v.Anchor, v.From, v.To, v.Owned = link.Name, link.Anchor, from, to, false
		v.Actor, v.actorTag = ender.Actor, ender.actorTag
		parts = append(parts, v)
	}
	begin := max(link.From, link.Attr.Frozen.Since)
	switch last := len(parts) - 1; {
	case last < 0:
	case parts[last].Shared:
		begin = max(begin, parts[last].To)
	default:
		begin, parts = parts[last].From, parts[:last]
	}
	if link.From = begin; link.To != 0 {
		link.From = min(begin, link.To)
	}
	return append(parts, link)
}

// markBeforeLinks sets Version.beforeLink in the edges of some names.
func markBeforeLinks(edges []Version) {
	for i, v := range slices.Backward(edges) {
		if i > 0 && edges[i-1].Name == v.Name && (v.Anchor != 0 || v.beforeLink) {
			edges[i-1].beforeLink = true
		}
	}
}

// restoreCopy restores a Shared version. The copy is a new file, so no mount takes it for the linked one.
func (c *Client) restoreCopy(ctx context.Context, dir eggs.InodeID, a *Attr, as string, replace bool) error {
	if a == nil {
		return errCollected
	}
	o := CreateOptions{
		Mode: a.Mode, UID: a.UID, GID: a.GID, Mtime: a.Mtime, Special: a.Special,
		IfAbsent: !replace, Unregistered: true, NoInherit: true,
	}
	if a.ID.Kind() == eggs.KindSymlink {
		return c.createOver(ctx, dir, as, replace, func(name string) error {
			_, err := c.Symlink(ctx, dir, name, a.Symlink, CreateOptions{UID: a.UID, GID: a.GID, Mtime: a.Mtime})
			return err
		})
	}
	o.Copy.NoAtime = true
	w, err := c.CreateCopy(ctx, a, dir, as, o)
	if err != nil {
		return err
	}
	w.SetXattrs(fileattr.OfCopy(a.Xattrs, a.ID, a.ContentID(), fileattr.Inode(w.ID())))
	_, err = w.Close(ctx)
	return err
}

// createOver calls a function that creates an entry of dir under a free name. With replace, that is a temporary name,
// and the entry then replaces the one that has the final name.
func (c *Client) createOver(
	ctx context.Context, dir eggs.InodeID, name string, replace bool, create func(name string) error,
) error {
	if !replace {
		return create(name)
	}
	draft := undelete.DraftName(name)
	err := create(draft)
	if err == nil {
		err = c.Rename(ctx, dir, draft, dir, name, false)
	}
	if err != nil {
		_ = c.Unlink(context.WithoutCancel(ctx), dir, draft, 0) // it may not exist, and err is reported
	}
	return err
}

// undeleteOverLink is undelete in place of a hard link, which the shard refuses with the error refused. It removes the
// link in the same request, so that the name is never without a file.
func (c *Client) undeleteOverLink(ctx context.Context, dir eggs.InodeID, v Version, as string, refused error) error {
	for try := 0; try < lookupTries && eggs.KindOf(refused) == eggs.Unsupported; try++ {
		e, err := c.direct.lookupName(ctx, dir, as)
		if errkind.IgnoreNotExist(err) != nil {
			return err
		}
		var first []*wire.Verb
		if e.Anchor != 0 {
			first = append(first, unlinkVerb(dir, as, e.Target))
		}
		refused = c.undelete(ctx, dir, v, as, true, first...)
	}
	return refused
}

// FreezeLink makes sure that a removed or replaced hard link of dir has become an independent file, which happens by
// itself within a garbage collection. Only then can it be restored, or get an object lock. FreezeLink does nothing for
// any other version.
func (c *Client) FreezeLink(ctx context.Context, dir eggs.InodeID, v Version) error {
	if v.Anchor == 0 || !v.Owned || v.To == 0 {
		return nil
	}
	link := &wire.EndedLink{Stub: uint64(v.Target), Anchor: uint64(v.Anchor)}
	reply, err := c.Shard(ctx, v.Target.Shard(), dropLinkVerb(link))
	var stub *wire.Stub
	if err == nil {
		stub, err = resultOf(reply, 0, (*wire.Result).GetStub)
	}
	if err == nil {
		err = c.apply(ctx, dir, forgetLinkVerb(link.Stub, stub))
	}
	return fail("FreezeLink", dir, v.Name, err)
}
