package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
)

// version is the state of a key since some time: an object, or nothing after one was deleted.
type version struct {
	id     string
	at     eggs.Time
	latest bool
	// Edge is its newest edge. A delete marker has none if the name was given to something that is not an object, or if
	// the collector has removed it.
	history.Edge
	older []history.Edge // what goes with it: its edges before it was restored, and the null versions that it replaced
	// replaced has the times of those null versions in older that stay invisible even if they are not deleted with it.
	replaced []eggs.Time
	// aliases are the ids that its file had under this key before a mount renamed it away and back.
	aliases []string
	// newest is, for the latest version, the time of the name's newest edge in its directory.
	newest eggs.Time
	ended  eggs.Time // of the edge after its newest one, which need not be a version; 0: there is none
}

// position returns when the version got its place among those of its key.
func (v *version) position() eggs.Time { return max(v.at, v.Time) }

// deleted reports whether the version is a delete marker.
func (v *version) deleted() bool { return v.Attr == nil }

// is returns a test for the version with an id.
func is(id string) func(version) bool {
	return func(v version) bool { return v.id == id || slices.Contains(v.aliases, id) }
}

// content returns the edge to read the version from. Any client can claim that its file is a copy of a version, so a
// locked original takes precedence.
func (v *version) content() client.Entry {
	for _, e := range slices.Backward(v.older) {
		if v.id != noVersion && e.Owned && e.Attr != nil && e.ObjectLock.Protects(localTime()) {
			return e.Entry
		}
	}
	return v.Entry
}

// noVersion is the id of the version that a key has without versioning. There is one at most.
const noVersion = "null"

// idAt returns the id of the version that begins at a time.
func (s *settings) idAt(t eggs.Time) string {
	if s.versioningAt(t) != types.BucketVersioningStatusEnabled {
		return noVersion
	}
	return idOfTime(t)
}

// idDigits is the length of idOfTime.
const idDigits = 16

func idOfTime(t eggs.Time) string { return fmt.Sprintf("%016x", int64(t)) }

// idOf returns the id of the version that a key leads to now.
func (g *Gateway) idOf(ctx context.Context, s *settings, e client.Entry) (string, error) {
	if e.Target.IsDir() {
		return noVersion, nil
	}
	id := s.idAt(cmp.Or(e.Origin, e.Time))
	if id == noVersion || e.Attr == nil {
		return id, nil
	}
	rewritten, err := g.c.History().Rewritten(ctx, e.Attr)
	return id + revisionOf(e.Attr, rewritten), err
}

// timeOf is the reverse of idAt. It returns 0 for an id that another store may have made: no version here has it. It
// returns an S3 error.
func timeOf(id string) (eggs.Time, error) {
	odd := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	if id == "" || strings.ContainsFunc(id, odd) {
		return 0, s3err.GetInvalidArgumentErr(s3err.InvalidArgVersionId, id)
	}
	if len(id) == 2*idDigits { // see revisionOf
		id = id[:idDigits]
	}
	t, err := strconv.ParseInt(id, 16, 64)
	if err != nil || len(id) != idDigits {
		return 0, nil
	}
	return eggs.Time(t), nil
}

// isForeign reports whether an edge is to something that S3 never showed: a directory, a symlink, or a special or
// unfinished file.
func isForeign(e *history.Edge) bool {
	unfinished := e.Owned && !e.Current && e.Attr != nil && e.Attr.Unfinished && e.ObjectLock == eggs.ObjectLock{}
	return unfinished || e.Attr != nil && e.Attr.Special.Valid() || e.Target != 0 && e.Target.Kind() != eggs.KindFile
}

// replacesNull reports whether an edge has replaced the null version of its key. A hidden marker has the time of the
// edge for which it stands. So the replaced version stays invisible, however long a named snapshot retains it.
func (s *settings) replacesNull(e *history.Edge) bool {
	return s.idAt(e.Time) == noVersion && s.idAt(cmp.Or(e.Origin, e.Time)) == noVersion
}

// addOlder adds the edge before next to a version.
func (s *settings) addOlder(v *version, e, next *history.Edge) {
	last := &v.Edge
	if n := len(v.older); n > 0 {
		last = &v.older[n-1]
	}
	leavesMarker := next.Dir == e.Dir && (next.Hidden || next.Time == last.Time) // once the version is deleted
	if v.id == noVersion && leavesMarker && s.replacesNull(next) && s.idAt(cmp.Or(e.Origin, e.Time)) == noVersion {
		v.replaced = append(v.replaced, e.Time)
	}
	v.older = append(v.older, *e)
}

// history returns the versions of a key, newest first, given all edges of its name, oldest first. Of the time in which
// the bucket kept no versions it has the last one only, as S3 does.
func (s *settings) history(edges []history.Edge) []version {
	var all []version
	byID, byFile := make(map[string]int), make(map[eggs.InodeID]int)
	nullReplaced := false // by an edge that has been removed since
	for i, e := range slices.Backward(edges) {
		nullReplaced = nullReplaced || e.Hidden && s.replacesNull(&e)
		marker := e.Target == 0 && !e.Hidden && (i == 0 || !isForeign(&edges[i-1]))
		if !marker && (e.Attr == nil || isForeign(&e)) {
			continue
		}
		at := cmp.Or(e.Origin, e.Time)
		id := s.idAt(at)
		if id != noVersion && !marker {
			id += revisionOf(e.Attr, e.Rewritten)
		}
		newer, seen := byFile[e.Target]
		if !seen || marker {
			newer, seen = byID[id]
		}
		if seen {
			v := &all[newer]
			s.addOlder(v, &e, &edges[i+1])
			if _, taken := byID[id]; !taken {
				v.aliases, byID[id] = append(v.aliases, id), newer
			}
			continue
		}
		if id == noVersion && nullReplaced && !e.Current {
			continue
		}
		if len(all) == 0 && !marker && !e.Current {
			ended := edges[len(edges)-1].Time
			all = append(all, version{id: s.idAt(ended), at: ended})
			if byID[all[0].id] = 0; all[0].id == id { // both are null
				all[0].older = append(all[0].older, e)
				continue
			}
		}
		byID[id], byFile[e.Target] = len(all), len(all)
		all = append(all, version{id: id, at: at, Edge: e})
		if i+1 < len(edges) {
			all[len(all)-1].ended = edges[i+1].Time
		}
	}
	all = slices.DeleteFunc(all, func(v version) bool { return v.deleted() && s.versioningAt(v.at) == "" })
	if len(all) > 0 {
		all[0].latest = true
		for _, e := range edges {
			if e.Dir == all[0].Dir {
				all[0].newest = e.Time
			}
		}
	}
	return all
}

// versionsOf returns the versions of a key, newest first.
func (g *Gateway) versionsOf(ctx context.Context, bucket eggs.InodeID, key string) ([]version, error) {
	s, _, err := g.settings(ctx, bucket)
	if err != nil {
		return nil, err
	}
	at, err := placeOf(key)
	if err != nil {
		return nil, err
	}
	t, dirs := past{g, s}, []eggs.InodeID{bucket}
	for _, name := range at.dirs {
		if dirs, err = t.lookupDir(ctx, dirs, name); err != nil || len(dirs) == 0 {
			return nil, err
		}
	}
	if at.folder {
		e, err := g.c.Lookup(ctx, dirs[0], at.name)
		if eggs.KindOf(err) == eggs.NotExist || err == nil && !(e.Target.IsDir() && isObject(e.Attr)) {
			return nil, nil
		}
		return folderVersions(e), err
	}
	all, err := t.names(ctx, dirs, at.name)
	return s.history(all), err
}

// folderVersions returns the one version of a directory that is an object: what it was before is not kept.
func folderVersions(e client.Entry) []version {
	if e.Attr == nil {
		return nil
	}
	return []version{{id: noVersion, at: e.Time, latest: true, Entry: e, Current: true}}
}

// version returns a version of an object by its id. It returns an S3 error: MethodNotAllowed for a delete marker.
func (g *Gateway) version(ctx context.Context, bucket eggs.InodeID, key, id string) (client.Entry, error) {
	s, _, err := g.settings(ctx, bucket)
	if err != nil {
		return client.Entry{}, g.fail(err)
	}
	if id != noVersion {
		if _, err := timeOf(id); err != nil {
			return client.Entry{}, err
		}
	}
	if e, err := g.current(ctx, bucket, key); isDenial(err) {
		return e, err
	} else if err == nil && e.Origin == 0 {
		if now, err := g.idOf(ctx, s, e); err == nil && now == id {
			return e, nil
		}
	}
	all, err := g.versionsOf(ctx, bucket, key)
	if err != nil {
		return client.Entry{}, g.fail(err)
	}
	i := slices.IndexFunc(all, is(id))
	switch {
	case i < 0:
		return client.Entry{}, s3err.GetNoSuchVersionErr(key, id)
	case all[i].deleted():
		return client.Entry{}, s3err.GetAPIError(s3err.ErrMethodNotAllowed)
	}
	return all[i].content(), g.fail(g.permitVersion(ctx, &all[i]))
}

// versionID returns the id of what a key leads to now, as answers name it. It is empty for a bucket in which versioning
// was never switched on. It returns an S3 error.
func (g *Gateway) versionID(ctx context.Context, bucket eggs.InodeID, e client.Entry) (string, error) {
	s, _, err := g.settings(ctx, bucket)
	if err != nil || s.versioningNow() == "" {
		return "", g.fail(err)
	}
	id, err := g.idOf(ctx, s, e)
	return id, g.fail(err)
}

// past is the current tree together with its snapshots.
type past struct {
	*Gateway
	set *settings
}

func (t past) lookupDir(ctx context.Context, dirs []eggs.InodeID, name string) ([]eggs.InodeID, error) {
	all, err := t.names(ctx, dirs, name)
	return dirsOf(all), err
}

// dirsOf returns the directory that has a name, and those that were removed under it, newest first.
func dirsOf(all []history.Edge) []eggs.InodeID {
	var dirs []eggs.InodeID
	seen := make(map[eggs.InodeID]bool)
	for _, e := range slices.Backward(all) {
		if !seen[e.Target] && (e.Current && e.Target.IsDir() && e.Attr != nil || isRemovedDir(&e)) {
			dirs, seen[e.Target] = append(dirs, e.Target), true
		}
	}
	return dirs
}

// isRemovedDir reports whether a directory was removed under an edge, and still is.
func isRemovedDir(e *history.Edge) bool {
	return e.Attr != nil && e.Attr.Removed && e.Attr.LastOwner == e.Dir && e.Attr.LastTime == e.Time
}

// names returns the edges of a name in some directories that count as one, oldest first.
func (t past) names(ctx context.Context, dirs []eggs.InodeID, name string) ([]history.Edge, error) {
	each := make([][]history.Edge, len(dirs))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(pastAtOnce)
	for i, dir := range dirs {
		group.Go(func() (err error) {
			each[i], err = edgesOf(ctx, t.c, dir, strings.Clone(name))
			return unlessGone(err) // the collector has the directory
		})
	}
	err := group.Wait()
	slices.Reverse(each) // directories are of different shards, whose clocks may differ
	return slices.Concat(each...), err
}

// edgesOf returns the edges of a name. A directory that was reused between reading them and reading its attributes
// looks as if it had moved away, so its new edge is added, as a current one.
func edgesOf(ctx context.Context, c cluster, dir eggs.InodeID, name string) ([]history.Edge, error) {
	all, err := c.History().Edges(ctx, dir, name, 0)
	found := dirsOf(all)
	slices.Sort(found)
	moved := func(e history.Edge) bool {
		_, ok := slices.BinarySearch(found, e.Target)
		return e.Target.IsDir() && e.Attr != nil && !ok
	}
	if err != nil || !slices.ContainsFunc(all, moved) {
		return all, err
	}
	newest := all[len(all)-1].Time
	later, err := c.History().Edges(ctx, dir, name, 0)
	for _, e := range later {
		if e.Time > newest && moved(e) {
			e.Current = true
			all = append(all, e)
		}
	}
	return all, err
}

// reuseDir gives a name back to the directory that was last removed under it, if that is as o would create it. So the
// versions of a key stay in one directory, however often that was empty. It returns 0 if there is no such directory.
// Kind Exist if another request was faster.
func reuseDir(ctx context.Context, c cluster, dir eggs.InodeID, name string, o client.CreateOptions) (
	eggs.InodeID, error,
) {
	name = strings.Clone(name)
	last, err := c.History().Edges(ctx, dir, name, 2) // the directory, and its deletion marker
	switch {
	case err != nil || len(last) == 0:
		return 0, err
	case last[len(last)-1].Current:
		return 0, eggs.Exist
	case last[0].Attr == nil || !isPlainDir(last[0].Entry):
		return 0, nil
	case !isRemovedDir(&last[0]): // it has moved away, or was reused just now
		newest, err := c.History().Edges(ctx, dir, name, 1)
		if len(newest) > 0 && newest[0].Time > last[len(last)-1].Time {
			err = eggs.Exist
		}
		return 0, err
	}
	a := last[0].Attr
	if !c.isAsCreated(ctx, dir, a, o) {
		return 0, nil
	}
	switch err := c.ResurrectDir(ctx, a.ID, dir, name); {
	case errors.Is(err, eggs.Conflict):
		return 0, eggs.Exist
	case err != nil:
		return 0, unlessGone(err) // the collector has it
	}
	return a.ID, nil
}
