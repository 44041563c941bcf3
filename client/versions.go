package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// Version is the target that a name had during an interval.
type Version struct {
	Name   string
	Target eggs.InodeID
	From   eggs.Time
	To     eggs.Time // when it was replaced or removed; 0: it is the current version
	// Owned means that this version owns the content, so Undelete can restore it. Otherwise the file was renamed or
	// restored, and exists elsewhere. No version owns a directory.
	Owned bool
	Attr  *Attr     // nil: it has been garbage-collected
	Until eggs.Time // an earlier version is retained until then
	Last  bool      // it is retained longer, as one of the newest versions of the name

	ObjectLock eggs.ObjectLock // Until includes its retention period, but not a legal hold
	Anchor     eggs.InodeID    // the name was a hard link: see Entry.Anchor
	// Shared means that the name was a hard link, and this is one of the versions that its file had meanwhile. The
	// anchor retains it, and Undelete restores a copy. A link's last version is not Shared: its Target is the link.
	Shared bool
	// Actor is who deleted, moved or replaced it. It is nil if that is not recorded, or if the client has a restricted
	// key and the actor has used another one. Only its key is verified.
	Actor *wire.Actor
	// Erased means that its content has gone before the end of its retention, as under a budget. It has no Attr.
	Erased bool

	size       int64     // of an erased version
	actorTag   uint64    // as in wire.SnapshotEdge
	changed    bool      // a change of the file has replaced it
	interim    bool      // as in wire.SnapshotEdge
	beforeGap  bool      // the version that has replaced it has been erased
	renamedTo  string    // its next name in the directory, if that is known
	beforeLink bool      // the name was a hard link later, perhaps of the same file
	edge       eggs.Time // of a link: the time of its edge, if that is not From
}

// Unfinished reports whether the version is a file that never had the name: its program was killed, its mount ended, or
// its publish was refused.
func (v Version) Unfinished() bool {
	if v.Erased {
		return v.To == v.From+1 // only such a file has its name for a nanosecond
	}
	return v.To != 0 && (v.Owned || v.Shared) && v.Attr != nil && v.Attr.Unfinished
}

// Continues reports whether the i-th version of a name continues after the next one, which is unfinished. When an
// unfinished file is archived, the name keeps its target but gets a new entry.
func Continues(versions []Version, i int) bool {
	return i+2 < len(versions) && versions[i+1].Unfinished() && versions[i+2].Target == versions[i].Target
}

// isAnnouncement reports whether the version is the empty one by which a mount has shown a new changeable file before
// its content. Unlike a file that was closed empty, it has a lineage.
func (v Version) isAnnouncement() bool {
	return v.changed && v.Attr != nil && v.Attr.Size == 0 && v.Attr.First == 0 && v.Attr.Lineage.LocalLocks == 0
}

// Removed reports whether the version is a directory that was removed. One that has been collected was empty, since a
// directory is retained as long as anything in it is.
func (v Version) Removed() bool { return v.Target.IsDir() && (v.Attr == nil || v.Attr.Removed) }

// removedHere reports whether the version is a directory that was removed under this name of dir. One that was renamed
// before belongs to another name.
func (v Version) removedHere(dir eggs.InodeID) bool {
	return v.Removed() && (v.Attr == nil || v.Attr.LastOwner == dir && v.Attr.LastTime == v.From)
}

// maxVersions bounds the versions of one name that are returned; the newest are kept.
const maxVersions = 1000

// Versions returns the newest 1000 retained versions of a name, oldest first. The directory may be removed. For
// the time in which the name was a hard link it returns the versions of the linked file: see Version.Shared.
func (c *Client) Versions(ctx context.Context, dir eggs.InodeID, name string) ([]Version, error) {
	return c.versionsSince(ctx, dir, name, 0)
}

// AllVersions is Versions without its limit on their number.
func (c *Client) AllVersions(ctx context.Context, dir eggs.InodeID, name string) ([]Version, error) {
	return c.versionsSince(ctx, dir, name, 1)
}

// NameOf finds the directory and the name in it that a path leads to, or led to last if directories on the way are
// removed. Versions takes both. Kind NotExist when one of the directories is unknown, Invalid for the root.
func (c *Client) NameOf(ctx context.Context, at string) (dir eggs.InodeID, name string, err error) {
	real, err := resolvePath(ctx, c.direct, c.root, at)
	if err != nil {
		return 0, "", fail("NameOf", 0, at, err)
	}
	names := split(real)
	if len(names) == 0 {
		return 0, "", fail("NameOf", 0, at, eggs.Invalid)
	}
	dir, last := c.root, len(names)-1
	dirs, err := c.findTrail(ctx, c.root, names, map[waypoint]bool{})
	if err == nil {
		return dirs[last], names[last], nil
	}
	if !errors.Is(err, eggs.NotExist) {
		return 0, "", fail("NameOf", 0, at, err)
	}
	for _, name := range names[:last] {
		if dir, err = c.lastDir(ctx, dir, name); err != nil {
			return 0, "", fail("NameOf", 0, at, err)
		}
	}
	return dir, names[last], nil
}

// split returns the names of a plain path.
func split(path string) []string {
	return strings.FieldsFunc(path, func(x rune) bool { return x == '/' })
}

// waypoint is a directory on a path, with the number of names that follow.
type waypoint struct {
	dir  eggs.InodeID
	left int
}

// findTrail finds the directories that a path leads through, or led through when its last name was last known. Where
// another directory has got the name of a removed one, it tries both. Kind NotExist when none ever had the last name.
// seen are the waypoints that were tried.
func (c *Client) findTrail(ctx context.Context, dir eggs.InodeID, names []string, seen map[waypoint]bool) (
	[]eggs.InodeID, error,
) {
	at := waypoint{dir, len(names)}
	if seen[at] {
		return nil, eggs.NotExist
	}
	seen[at] = true
	versions, err := c.edgesSince(ctx, dir, names[0], 0)
	if err != nil {
		return nil, err
	}
	if at.left == 1 && len(versions) > 0 {
		return []eggs.InodeID{dir}, nil
	}
	for _, v := range slices.Backward(versions) {
		if at.left == 1 || !v.Target.IsDir() || v.To != 0 && (v.Attr == nil || !v.Attr.Removed) {
			continue
		}
		below, err := c.findTrail(ctx, v.Target, names[1:], seen)
		if err == nil || !errors.Is(err, eggs.NotExist) {
			return append([]eggs.InodeID{dir}, below...), err
		}
	}
	return nil, eggs.NotExist
}

// lastDir finds the directory that has a name, or had it last.
func (c *Client) lastDir(ctx context.Context, dir eggs.InodeID, name string) (eggs.InodeID, error) {
	e, err := c.direct.lookupName(ctx, dir, name)
	if err == nil && e.Target.IsDir() || err != nil && !errors.Is(err, eggs.NotExist) {
		return e.Target, err
	}
	versions, err := c.edgesSince(ctx, dir, name, 0)
	for _, v := range slices.Backward(versions) {
		if v.Target.IsDir() {
			return v.Target, nil
		}
	}
	if err == nil {
		err = eggs.NotExist
	}
	return 0, err
}

// versionsSince returns all versions back to the one that was current at a time, or the newest 1000 if at is 0.
func (c *Client) versionsSince(ctx context.Context, dir eggs.InodeID, name string, at eggs.Time) ([]Version, error) {
	edges, err := c.edgesSince(ctx, dir, name, at)
	if err != nil {
		return nil, err
	}
	return c.withLinkedVersions(ctx, edges, at)
}

// edgesSince is versionsSince with one version for each edge of the name, even for that of a hard link.
func (c *Client) edgesSince(ctx context.Context, dir eggs.InodeID, name string, at eggs.Time) ([]Version, error) {
	if err := eggs.CheckName(name); err != nil {
		return nil, fail("Versions", dir, name, err)
	}
	var all []Version
	for before := int64(math.MaxInt64); ; {
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(dir), Name: name, Before: before, Limit: maxVersions, Actors: true,
			}},
		})
		if err != nil {
			return nil, fail("Versions", dir, name, err)
		}
		page := ans.GetListSnapshots()
		some, err := c.versions(ctx, dir, page)
		if err != nil {
			return nil, fail("Versions", dir, name, err)
		}
		// Pages overlap by one edge, so that the version before it has an end time.
		if n := len(some); n > 0 && before != math.MaxInt64 && int64(some[n-1].From) == before-1 {
			some = some[:n-1]
		}
		all = append(some, all...)
		edges := page.GetEdges()
		if at == 0 || page.GetEnd() || len(edges) < 2 || edges[0].Time <= int64(at) {
			markBeforeLinks(all)
			return all, nil
		}
		before = edges[0].Time + 1
	}
}

// Past calls f with all versions of each name in a directory that was removed or replaced, in the order of Cursor. The
// directory may be removed. Unlike Versions it has one version for a hard link, and none that is Shared.
func (c *Client) Past(ctx context.Context, dir eggs.InodeID, f func(versions []Version) error) error {
	return c.PastAfter(ctx, dir, 0, maxVersions, f)
}

// PastAfter is Past for the names whose hashes follow after. It fetches about limit edges at a time.
func (c *Client) PastAfter(
	ctx context.Context, dir eggs.InodeID, after uint64, limit uint32, f func([]Version) error,
) error {
	for {
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(dir), After: after, Limit: limit, Actors: true,
			}},
		})
		if err != nil {
			return fail("Past", dir, "", err)
		}
		page := ans.GetListSnapshots()
		all, err := c.versions(ctx, dir, page)
		if err != nil {
			return fail("Past", dir, "", err)
		}
		markBeforeLinks(all)
		for len(all) > 0 {
			n := 1
			for n < len(all) && all[n].Name == all[0].Name {
				n++
			}
			versions := all[:n]
			if n >= maxVersions { // the page may have only the oldest ones
				if versions, err = c.edgesSince(ctx, dir, all[0].Name, 1); err != nil {
					return err
				}
			}
			if len(versions) > 0 { // otherwise they have been collected meanwhile
				if err := f(versions); err != nil {
					return err
				}
			}
			all = all[n:]
		}
		if page.GetEnd() || len(page.GetEdges()) == 0 {
			return nil
		}
		after = page.GetNext()
	}
}

// versions converts a page of edges. It holds all edges of each name, in time order.
func (c *Client) versions(ctx context.Context, dir eggs.InodeID, page *wire.SnapshotEdges) ([]Version, error) {
	p, err := c.Policies(ctx, dir)
	if err != nil {
		return nil, err
	}
	former, err := c.formerPolicies(ctx, page.GetDir())
	if err != nil {
		return nil, err
	}
	edges := page.GetEdges()
	var ids []eggs.InodeID
	for _, e := range edges {
		if e.Target != 0 {
			ids = append(ids, eggs.InodeID(e.Target))
		}
	}
	attrs, err := c.StatMany(ctx, ids)
	if err != nil {
		return nil, err
	}
	thinned := thinnedOut(page, attrs)
	var all []Version
	newer := wire.NewerVersions(edges)
	for i, e := range edges {
		if e.Target == 0 {
			continue // a tombstone only ends the previous version
		}
		v := Version{
			Name: e.Name, Target: eggs.InodeID(e.Target), From: eggs.Time(e.Time), Owned: e.Owned, changed: e.Thin,
			ObjectLock: e.ObjectLock.AsObjectLock(), Anchor: eggs.InodeID(e.Anchor), renamedTo: e.RenamedTo,
			Actor: e.Actor, actorTag: e.ActorTag, interim: e.Interim, Erased: e.Hidden, size: int64(e.Size),
		}
		if !e.Current && i+1 < len(edges) && edges[i+1].Name == e.Name {
			v.To, v.beforeGap = eggs.Time(edges[i+1].Time), edges[i+1].Hidden
			keep := retention.PolicyAt(p.Snapshot, former, v.To)
			v.Until = max(keep.Until(v.To), v.ObjectLock.Until)
			v.Last = keep.Counts(newer[i]) && !page.GetDir().GetReleased()
			if thinned[i] {
				v.Until, v.Last = v.To+eggs.Time(eggs.ThinAfter), false
			}
		}
		all = append(all, v)
	}
	for i := range all {
		a, v := &attrs[i], &all[i]
		if a.ID == 0 || a.Transient || v.Erased {
			continue
		}
		v.Attr = a
		if a.Removed && a.LastOwner == dir && a.LastTime == v.From { // its name is retained as long as anything in it
			v.Until = max(v.Until, a.Policies.Over(p).Snapshot.Until(v.To))
		}
	}
	return all, nil
}

// Undelete atomically restores the file or symlink of an earlier version under a name in the same directory. Kinds:
// NotExist if it has been collected; Conflict if it already exists under another name; Exist if the name is taken,
// unless replace is set and a file has it, which then becomes an earlier version. An unfinished file becomes an
// ordinary one. A hard link becomes an independent file, and a Shared version is copied.
func (c *Client) Undelete(ctx context.Context, dir eggs.InodeID, v Version, as string, replace bool) error {
	err := eggs.CheckName(as)
	if err == nil && v.Shared {
		return failIn("Undelete", dir, v.Name, c.restoreCopy(ctx, dir, v.Attr, as, replace))
	}
	if err == nil && v.Attr != nil {
		err = c.admit(ctx, dir, as, usageOf(v.Attr), nil)
	}
	if err == nil {
		err = c.FreezeLink(ctx, dir, v)
	}
	if err == nil {
		err = c.undelete(ctx, dir, v, as, replace)
	}
	if replace && eggs.KindOf(err) == eggs.Unsupported {
		err = c.undeleteOverLink(ctx, dir, v, as, err)
	}
	return failIn("Undelete", dir, v.Name, err)
}

// undelete sends the request that restores a version, after some other verbs.
func (c *Client) undelete(
	ctx context.Context, dir eggs.InodeID, v Version, as string, replace bool, verbs ...*wire.Verb,
) error {
	own, err := c.identityVerb(ctx, dir, v, as)
	if own != nil && v.Target.Shard() != dir.Shard() { // it was made in another directory
		if _, err = c.Shard(ctx, v.Target.Shard(), own); eggs.KindOf(err) == eggs.Permission {
			if a, gone := c.direct.stat(ctx, v.Target); a.Transient || eggs.KindOf(gone) == eggs.NotExist {
				err = eggs.E("", eggs.NotExist, "the version has just been collected") // so it asks for a cookie
			}
		}
		own = nil
	}
	if err != nil {
		return err
	}
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
		Dir: uint64(dir), Name: v.Name, Time: int64(cmp.Or(v.edge, v.From)), Target: uint64(v.Target), To: as,
		Replace: replace,
	}}})
	if v.Unfinished() {
		verbs = append(verbs, removeXattrVerb(v.Target, fileattr.Unfinished))
	}
	if own != nil {
		verbs = append(verbs, own)
	}
	return c.apply(ctx, dir, verbs...)
}
