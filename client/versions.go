package client

import (
	"context"
	"errors"
	"math"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Version is what a name was for a while.
type Version struct {
	Name   string
	Target eggs.InodeID
	From   eggs.Time
	To     eggs.Time // when it was replaced or removed; 0: it is what the name is now
	// Owned: the content is this version's, and Undelete can give it a name again. Otherwise it lives on elsewhere: it
	// was renamed, or was brought back. A directory is owned by no version.
	Owned bool
	Attr  *Attr     // nil: the collector has taken it
	Until eggs.Time // a past version is kept until then
	Last  bool      // it is kept longer, as one of the newest versions of the name

	changed bool // a change of the file has replaced it
}

// Unfinished reports whether the version is a file whose program was killed before it had closed it, or whose mount
// ended. The name has never led to it.
func (v Version) Unfinished() bool { return v.To != 0 && v.Owned && v.Attr != nil && v.Attr.Unfinished }

// Continues reports whether the i-th version of a name goes on after the next one, which is unfinished. A name that
// leads to something keeps it when an unfinished file comes into its past, but has it by a new entry.
func Continues(versions []Version, i int) bool {
	return i+2 < len(versions) && versions[i+1].Unfinished() && versions[i+2].Target == versions[i].Target
}

// Finished returns what a name has led to: its versions without the unfinished ones, and each once.
func Finished(versions []Version) (all []Version) {
	for i, v := range versions {
		if !v.Unfinished() && !Continues(versions, i) {
			all = append(all, v)
		}
	}
	return all
}

// Removed reports whether the version is a directory that was removed. One that the collector has taken was empty,
// since it keeps a directory as long as it keeps anything in it.
func (v Version) Removed() bool { return v.Target.IsDir() && (v.Attr == nil || v.Attr.Removed) }

// removedHere reports whether the version is a directory that was removed under this name of dir. One that was renamed
// before belongs to another name.
func (v Version) removedHere(dir eggs.InodeID) bool {
	return v.Removed() && (v.Attr == nil || v.Attr.LastOwner == dir && v.Attr.LastTime == v.From)
}

// versionsMost bounds what is shown of one name's past: the newest.
const versionsMost = 1000

// Versions returns what a name has been, oldest first: what is kept of it, and of that the newest 1000. The directory
// may be removed.
func (c *Client) Versions(ctx context.Context, dir eggs.InodeID, name string) ([]Version, error) {
	return c.versionsSince(ctx, dir, name, 0)
}

// NameOf finds the directory and the name in it that a path leads to, or led to last if directories on the way are
// removed. Versions takes both. Kind NotExist when one of the directories is unknown, Invalid for the root.
func (c *Client) NameOf(ctx context.Context, at string) (dir eggs.InodeID, name string, err error) {
	real, err := resolvePath(ctx, c, at)
	if err != nil {
		return 0, "", fail("NameOf", 0, at, err)
	}
	names := split(real)
	if len(names) == 0 {
		return 0, "", fail("NameOf", 0, at, eggs.Invalid)
	}
	dir, last := eggs.Root, len(names)-1
	dirs, err := c.findTrail(ctx, eggs.Root, names, map[waypoint]bool{})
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

// waypoint is a directory on a path, with so many names to go.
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
	versions, err := c.Versions(ctx, dir, names[0])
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
	e, err := c.lookupName(ctx, dir, name)
	if err == nil && e.Target.IsDir() || err != nil && !errors.Is(err, eggs.NotExist) {
		return e.Target, err
	}
	versions, err := c.Versions(ctx, dir, name)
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

// versionsSince is Versions back to the one of a time, however many there are since; 0: the newest 1000.
func (c *Client) versionsSince(ctx context.Context, dir eggs.InodeID, name string, at eggs.Time) ([]Version, error) {
	if err := eggs.CheckName(name); err != nil {
		return nil, fail("Versions", dir, name, err)
	}
	var all []Version
	for before := int64(math.MaxInt64); ; {
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(dir), Name: name, Before: before, Limit: versionsMost,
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
		// The last edge of an older page is the first of the newer one, so that what is before it has an end.
		if n := len(some); n > 0 && before != math.MaxInt64 && int64(some[n-1].From) == before-1 {
			some = some[:n-1]
		}
		all = append(some, all...)
		edges := page.GetEdges()
		if at == 0 || page.GetEnd() || len(edges) < 2 || edges[0].Time <= int64(at) {
			return all, nil
		}
		before = edges[0].Time + 1
	}
}

// Past calls f with all versions of each name of a directory that is gone, or was something else before, in the order
// of Cursor. The directory may be removed.
func (c *Client) Past(ctx context.Context, dir eggs.InodeID, f func(versions []Version) error) error {
	for after := uint64(0); ; {
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(dir), After: after, Limit: versionsMost,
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
		for len(all) > 0 {
			n := 1
			for n < len(all) && all[n].Name == all[0].Name {
				n++
			}
			versions := all[:n]
			if n >= versionsMost { // a listing may have only the oldest of so many
				if versions, err = c.versionsSince(ctx, dir, all[0].Name, 1); err != nil {
					return err
				}
			}
			if len(versions) > 0 { // otherwise the collector has taken them meanwhile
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

// versions makes versions of a page of edges. The edges are of whole names, each name's in the order of time.
func (c *Client) versions(ctx context.Context, dir eggs.InodeID, page *wire.SnapshotEdges) ([]Version, error) {
	p, err := c.Policies(ctx, dir)
	if err != nil {
		return nil, err
	}
	if page.GetDir().GetReleased() {
		p.Snapshot.KeepVersions = 0
	}
	edges := page.GetEdges()
	var all []Version
	var ids []eggs.InodeID
	newer, name := 0, ""
	for i := len(edges) - 1; i >= 0; i-- {
		e := edges[i]
		if e.Name != name {
			newer, name = 0, e.Name
		}
		if e.Target == 0 {
			continue // a deletion marker says when what came before it ended
		}
		v := Version{
			Name: e.Name, Target: eggs.InodeID(e.Target), From: eggs.Time(e.Time), Owned: e.Owned, changed: e.Thin,
		}
		if !e.Current && i+1 < len(edges) && edges[i+1].Name == e.Name {
			v.To = eggs.Time(edges[i+1].Time)
			v.Until, v.Last = p.Snapshot.Until(v.To), p.Snapshot.Counts(newer)
		}
		newer++
		all, ids = append(all, v), append(ids, v.Target)
	}
	attrs, err := c.StatMany(ctx, ids)
	if err != nil {
		return nil, err
	}
	for i := range all {
		a, v := &attrs[i], &all[i]
		if a.ID == 0 || a.Transient {
			continue
		}
		v.Attr = a
		if a.Removed && a.LastOwner == dir && a.LastTime == v.From { // its name stays as long as anything in it
			v.Until = max(v.Until, a.Policies.Over(p).Snapshot.Until(v.To))
		}
	}
	slices.Reverse(all)
	return all, nil
}

// Undelete gives the file or symlink of a past version a name in the same directory again. It comes back whole, or not
// at all: Kind NotExist when the collector has taken it, Conflict when it lives under another name already. Exist when
// the name is taken, unless replace is set and a file has it, which becomes a past version itself. An unfinished file
// is an ordinary one from then on.
func (c *Client) Undelete(ctx context.Context, dir eggs.InodeID, v Version, as string, replace bool) error {
	err := eggs.CheckName(as)
	if err == nil && v.Attr != nil {
		err = c.admit(ctx, dir, as, usageOf(v.Attr), nil)
	}
	var own *wire.Verb
	if err == nil {
		own, err = c.identity(ctx, dir, v, as)
	}
	if own != nil && v.Target.Shard() != dir.Shard() { // it was made in another directory
		_, err = c.Shard(ctx, v.Target.Shard(), own)
		own = nil
	}
	if err == nil {
		verbs := []*wire.Verb{{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
			Dir: uint64(dir), Name: v.Name, Time: int64(v.From), Target: uint64(v.Target), To: as, Replace: replace,
		}}}}
		if v.Unfinished() {
			verbs = append(verbs, finishVerb(v.Target))
		}
		if own != nil {
			verbs = append(verbs, own)
		}
		_, err = c.Shard(ctx, dir.Shard(), verbs...)
	}
	return failIn("Undelete", dir, v.Name, err)
}
