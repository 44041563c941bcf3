package client

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/client/private"
)

// Restore holds the options of Client.Restore.
type Restore struct {
	At        eggs.Time // the time to restore, or that of an unfinished file; 0: the last deleted version
	As        string    // under this name instead, in the same directory
	Recursive bool      // with all that is below it
	Replace   bool      // replace existing files, which become earlier versions; no permission is extended
	DryRun    bool      // change nothing, and report what would be done

	// Each is called for each entry that was restored, and with an error for each that was not.
	Each func(path string, v Version, err error)

	//lint:ignore U1000 private.Options reaches it
	privateRestore
}

// restorer is one call of Restore.
type restorer struct {
	Restore
	c      *Client
	owners map[eggs.InodeID]Version // by inode: the last deleted versions in ownersOf
	// ownersOf is the directory that was searched last.
	ownersOf eggs.InodeID
	trail    []eggs.InodeID          // when At is 0: the directories of the path when its last name was last known
	reported bool                    // Each was called, or would have been
	paths    map[eggs.InodeID]string // of the entries of pathsIn
	pathsIn  eggs.InodeID
}

// restoreDepth bounds a walk: a path cannot name more.
const restoreDepth = 4096

// Restore restores a file or directory, along with its removed ancestors and, if Recursive is set, its subtree. Each
// entry is restored atomically. Restore fails if the path itself cannot be restored, or if the cluster does not
// respond. Failures below the path are reported to Each.
func (c *Client) Restore(ctx context.Context, at string, o Restore) error {
	r := &restorer{Restore: o, c: c}
	var tree tree = c.direct
	if o.At != 0 {
		tree = &timeView{readOnlyView{c}, o.At}
	}
	real, err := resolvePath(ctx, tree, c.root, at)
	if err != nil {
		return fail("Restore", 0, at, err)
	}
	at = real
	names := split(at)
	if r.At == 0 && len(names) > 0 {
		r.trail, err = c.findTrail(ctx, c.root, names, map[waypoint]bool{})
		if err != nil && !errors.Is(err, eggs.NotExist) {
			return fail("Restore", 0, at, err)
		}
	}
	dir, live, dirs := c.root, true, []eggs.InodeID{}
	for i, name := range names {
		here := "/" + path.Join(names[:i+1]...)
		var v Version
		last := i == len(names)-1
		dirs = append(dirs, dir)
		if dir, live, v, err = r.descend(ctx, here, dir, live, name, last); err != nil {
			if n := r.nameTakenAt(dirs); n > 0 && errors.Is(err, eggs.NotExist) {
				return fail("Restore", 0, "/"+path.Join(names[:n]...), errNameReused)
			}
			return fail("Restore", v.Target, here, err)
		}
	}
	if !r.Recursive || !dir.IsDir() {
		return nil
	}
	err = r.restoreBelow(ctx, dir, at, live, 0)
	if err == nil && live && !r.reported && r.At == 0 && len(names) > 0 {
		err = r.checkOlder(ctx, dirs[len(dirs)-1], names[len(names)-1], dir)
	}
	return fail("Restore", dir, at, err)
}

var (
	errNameReused = eggs.E("", eggs.Exist, "another directory has the name now")
	errStillNamed = eggs.E("", eggs.Conflict, "it still exists under its name")
	errCollected  = eggs.E("", eggs.NotExist, "it has been garbage-collected")
)

// nameTakenAt returns the depth at which another directory has taken the name of the wanted one, or 0.
func (r *restorer) nameTakenAt(dirs []eggs.InodeID) int {
	for i := 1; i < min(len(dirs), len(r.trail)); i++ {
		if dirs[i] != r.trail[i] {
			return i
		}
	}
	return 0
}

// checkOlder fails if a directory without deleted entries has taken the name of a removed one that has retained
// versions, since the user may mean that one.
func (r *restorer) checkOlder(ctx context.Context, above eggs.InodeID, name string, now eggs.InodeID) error {
	versions, err := r.c.edgesSince(ctx, above, name, 0)
	for _, v := range slices.Backward(versions) {
		if v.Target == now || !v.Removed() {
			continue
		}
		holds, err := r.keepsVersions(ctx, v)
		if err != nil {
			return err
		}
		if holds {
			return errNameReused
		}
	}
	return err
}

// keepsVersions reports whether a removed directory has retained versions.
func (r *restorer) keepsVersions(ctx context.Context, v Version) (some bool, err error) {
	if v.Attr == nil {
		return false, nil
	}
	enough := errors.New("there is one")
	err = r.c.Past(ctx, v.Target, func([]Version) error {
		some = true
		return enough
	})
	if some || errors.Is(err, eggs.NotExist) {
		err = nil
	}
	return some, err
}

// split returns the names of a plain path.
func split(path string) []string {
	return strings.FieldsFunc(path, func(x rune) bool { return x == '/' })
}

// descend resolves a name, and restores it if it does not exist. live is false below what a dry run would have
// restored.
func (r *restorer) descend(ctx context.Context, here string, dir eggs.InodeID, live bool, name string, last bool) (
	eggs.InodeID, bool, Version, error,
) {
	if live {
		e, err := r.c.direct.lookupName(ctx, dir, name)
		there := err == nil && e.Target.IsDir()
		if there && (!last || r.Recursive && r.As == "") {
			return e.Target, true, Version{}, r.checkSame(ctx, dir, name, e.Target)
		}
		if err != nil && !errors.Is(err, eggs.NotExist) {
			return 0, false, Version{}, err
		}
	}
	since := r.At
	if private.Options(r).ReplaceLost {
		since = 1 // a database may have more lost versions than one page
	}
	versions, err := r.c.versionsSince(ctx, dir, name, since)
	if err != nil {
		return 0, false, Version{}, err
	}
	v, ok := r.choose(versions)
	if ok && last {
		if v, err = r.avoidLost(here, versions, v); err != nil {
			r.report(here, v, err)
			return 0, false, v, err
		}
	}
	switch {
	case !ok:
		return 0, false, v, eggs.E("", eggs.NotExist, "no such version of it is kept")
	case !last && !v.Target.IsDir():
		return 0, false, v, eggs.NotDir
	case last && r.As != "" && v.To == 0:
		return 0, false, v, errStillNamed
	case v.To == 0 || r.As == "" && isNow(versions, v):
		return v.Target, live, v, nil // it exists
	}
	as := name
	if last && r.As != "" {
		as = r.As
	}
	id, err := r.restoreVersion(ctx, dir, live, v, as)
	if err == nil || last {
		r.report(here, v, err)
	}
	return id, live && !r.DryRun, v, err
}

// checkSame fails if another directory has taken the name of the wanted one.
func (r *restorer) checkSame(ctx context.Context, dir eggs.InodeID, name string, now eggs.InodeID) error {
	if r.At == 0 {
		return nil
	}
	was, err := r.c.lookupAt(ctx, dir, name, r.At)
	if errors.Is(err, eggs.NotExist) || err == nil && was.Target == now {
		return nil
	}
	if err == nil {
		err = errNameReused
	}
	return err
}

func (r *restorer) report(path string, v Version, err error) {
	r.reported = true
	if r.Each != nil {
		r.Each(path, v, err)
	}
}

// timeResolution is the unit to which displayed times are rounded up.
const timeResolution = eggs.Time(1e6)

// choose finds the wanted version of a name. An unfinished file never had the name, so its time is when it was
// archived. It is chosen only if the path names it directly.
func (r *restorer) choose(versions []Version) (Version, bool) {
	for _, v := range versions {
		if v.Unfinished() && !r.Recursive && v.From <= r.At && r.At < v.From+timeResolution {
			return v, true
		}
	}
	for i := len(versions) - 1; i >= 0; i-- {
		v := versions[i]
		if v.To != 0 && slices.Contains(r.trail, v.Target) { // the name has had other targets since
			return v, true
		}
	}
	for i := len(versions) - 1; i >= 0; i-- {
		v := versions[i]
		if r.At == 0 && r.As != "" && v.To != 0 && isNow(versions, v) {
			continue // it was removed and restored
		}
		if r.At == 0 && v.isAnnouncement() {
			continue
		}
		if r.At == 0 && v.Shared && v.Attr == nil {
			continue // it has been collected
		}
		if r.At == 0 && (v.To != 0 || i == 0) || r.At != 0 && v.From <= r.At && (v.To == 0 || v.To > r.At) {
			return v, true
		}
	}
	if r.At == 0 && len(versions) > 0 && (r.As != "" || versions[0].isAnnouncement()) {
		return versions[len(versions)-1], true
	}
	return Version{}, false
}

// isNow reports whether the name has the same target now as in that version.
func isNow(versions []Version, v Version) bool {
	now := versions[len(versions)-1]
	return now.To == 0 && now.Target == v.Target && !v.Shared
}

// restoreVersion links a version again, and returns its inode. The shard verifies the content and links it in one step,
// so the garbage collector gets it either before that or never.
func (r *restorer) restoreVersion(
	ctx context.Context, dir eggs.InodeID, live bool, v Version, as string,
) (eggs.InodeID, error) {
	switch {
	case !v.Target.IsDir() && v.Attr == nil:
		return 0, errCollected
	case !v.Owned && !v.Shared && !v.Removed():
		var err error
		if v, err = r.owner(ctx, dir, v); err != nil {
			return 0, err
		}
	}
	if r.DryRun {
		return v.Target, r.checkFree(ctx, dir, live, v, as)
	}
	if r.Replace {
		var err error
		if v, err = r.c.limitAccess(ctx, dir, v, as); err != nil {
			return 0, err
		}
	}
	if !v.Target.IsDir() {
		return v.Target, r.c.Undelete(ctx, dir, v, as, r.Replace)
	}
	if v.Attr != nil {
		err := r.c.ResurrectDir(ctx, v.Target, dir, as)
		if !errors.Is(err, eggs.NotExist) {
			return v.Target, err
		}
	}
	// A directory is retained as long as anything in it is. So this one was empty, and only its name is left.
	a, err := r.c.Mkdir(ctx, dir, as, CreateOptions{Mode: 0o755})
	return a.ID, err
}

// owner finds the version that owns the content of one that was renamed or restored, and then deleted under its new
// name. So rotated log files are restored under their earlier names.
func (r *restorer) owner(ctx context.Context, dir eggs.InodeID, v Version) (Version, error) {
	if r.ownersOf != dir {
		r.ownersOf, r.owners = dir, map[eggs.InodeID]Version{}
		if err := r.c.Past(ctx, dir, func(versions []Version) error {
			for _, o := range versions {
				empty := o.Target.IsDir() && o.Attr == nil
				if o.To != 0 && (o.Owned || empty && o.From > r.owners[o.Target].From) {
					r.owners[o.Target] = o
				}
			}
			return nil
		}); err != nil {
			return v, err
		}
	}
	o, ok := r.owners[v.Target]
	if !ok {
		return v, r.movedError(ctx, dir, v)
	}
	return o, nil
}

// checkFree returns the error that restoring would meet, for a dry run.
func (r *restorer) checkFree(ctx context.Context, dir eggs.InodeID, live bool, v Version, as string) error {
	if !live {
		return nil
	}
	e, err := r.c.direct.lookupName(ctx, dir, as)
	switch {
	case errors.Is(err, eggs.NotExist):
		return nil
	case err != nil:
		return err
	case r.Replace && !v.Target.IsDir() && !e.Target.IsDir():
		return nil
	}
	return eggs.Exist
}

// restoreBelow restores the deleted entries of a directory, and then those of its subdirectories.
func (r *restorer) restoreBelow(ctx context.Context, dir eggs.InodeID, at string, live bool, depth int) error {
	if depth > restoreDepth {
		return eggs.Loop
	}
	type sub struct {
		id   eggs.InodeID
		path string
		live bool
	}
	var subs []sub
	var wait []Version // renamed files, which restoring others may free
	restore := func(v Version, mayDefer bool) error {
		id, err := r.restoreVersion(ctx, dir, live, v, v.Name)
		if mayDefer && errors.Is(err, eggs.Conflict) {
			wait = append(wait, v)
			return nil
		}
		here := path.Join(at, v.Name)
		r.report(here, v, err)
		if err == nil && id.IsDir() && r.DryRun {
			subs = append(subs, sub{id, here, false})
		}
		return fatal(err)
	}
	links := map[string]bool{} // the current links that visit has seen
	visit := func(edges []Version) error {
		if now := edges[len(edges)-1]; now.To == 0 && now.Anchor != 0 {
			links[now.Name] = true
		}
		v, gone, err := r.missing(ctx, dir, edges)
		if err != nil || !gone {
			return err
		}
		here := path.Join(at, v.Name)
		if v, err = r.avoidLost(here, edges, v); err != nil {
			r.report(here, v, err)
			return fatal(err)
		}
		return restore(v, r.Replace && !v.Shared)
	}
	err := r.c.Past(ctx, dir, visit)
	for n := 0; len(wait) > 0 && err == nil; { // as long as there is progress
		some := wait
		mayDefer := len(some) != n
		n, wait, r.ownersOf, r.pathsIn = len(some), nil, 0, 0
		for _, v := range some {
			if err == nil {
				err = restore(v, mayDefer)
			}
		}
	}
	if live && err == nil {
		for e, err := range Entries(ctx, r.c, dir) {
			if err != nil {
				return err
			}
			if e.Target.IsDir() {
				subs = append(subs, sub{e.Target, path.Join(at, e.Name), true})
			}
			if e.Anchor != 0 && r.At != 0 && !links[e.Name] { // its file can change without an edge of the name
				if err := r.visitName(ctx, dir, e.Name, visit); err != nil {
					return err
				}
			}
		}
	}
	for _, s := range subs {
		if err == nil {
			err = fatal(r.restoreBelow(ctx, s.id, s.path, s.live, depth+1))
		}
	}
	return err
}

// visitName calls visit with the edges of a name, if it has any.
func (r *restorer) visitName(ctx context.Context, dir eggs.InodeID, name string, visit func([]Version) error) error {
	edges, err := r.c.edgesSince(ctx, dir, name, r.At)
	if err != nil || len(edges) == 0 {
		return fatal(err)
	}
	return visit(edges)
}

// missing finds the version of a name to restore, given its edges. gone is false if there is none, or if it exists.
func (r *restorer) missing(ctx context.Context, dir eggs.InodeID, versions []Version) (
	v Version, gone bool, err error,
) {
	v, ok := r.choose(versions)
	if ok && v.Anchor != 0 && r.At != 0 {
		link := v
		if versions, err = r.c.withLinkedVersions(ctx, versions, r.At); err != nil {
			return v, false, fatal(err)
		}
		if v, ok = r.choose(versions); !ok { // the content of that time has been collected
			return Version{Name: link.Name, Target: link.Target, Anchor: link.Anchor, Shared: true}, true, nil
		}
	}
	if !ok || v.To == 0 || isNow(versions, v) {
		return v, false, nil
	}
	now := versions[len(versions)-1]
	collected := v.Target.IsDir() && v.Attr == nil // it was empty, see restoreVersion
	switch {
	case v.Removed() && now.To == 0 && now.Target.IsDir():
		holds, err := r.keepsVersions(ctx, v) // otherwise an empty one exists, as it did then
		return v, holds && r.At != 0, fatal(err)
	case r.At == 0 && (now.To == 0 || !v.Owned && !v.removedHere(dir)):
		return v, false, nil // the name was not deleted, but replaced or renamed
	case r.At == 0 && collected:
		last, err := r.owner(ctx, dir, v)
		return v, err != nil || last.From == v.From, fatal(err) // otherwise it was renamed
	}
	return v, true, nil
}

// fatal returns err if it would affect other names too, and otherwise nil.
func fatal(err error) error {
	if errors.Is(err, errVersionLost) || errors.Is(err, errAllLost) {
		return nil
	}
	switch eggs.KindOf(err) {
	case eggs.NotExist, eggs.Exist, eggs.Conflict, eggs.Locked, eggs.IsDir, eggs.NotDir, eggs.Invalid, eggs.ReadOnly:
		return nil
	}
	return err
}

// movedError is the error of a version that was moved instead of removed. It names the new path if that is known; a
// file does not record its directory.
func (r *restorer) movedError(ctx context.Context, dir eggs.InodeID, v Version) error {
	in := dir
	if v.Attr != nil && v.Target.IsDir() {
		in = v.Attr.Owner
	}
	if r.pathsIn != in {
		paths, err := r.c.pathsIn(ctx, in)
		if fatal(err) != nil {
			return err
		}
		r.pathsIn, r.paths = in, paths
	}
	at := r.paths[v.Target]
	switch {
	case in == dir && path.Base(at) == v.Name:
		return errStillNamed
	case at != "":
		return eggs.E("", eggs.Conflict, "it is there under another name: "+at)
	}
	return eggs.E("", eggs.Conflict, "it was moved to another directory: look for it there")
}
