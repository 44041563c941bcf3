package gateway

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// version is the state of a key since some time: an object, or nothing after one was deleted.
type version struct {
	id     string
	at     eggs.Time
	latest bool
	nameHistory
}

// deleted reports whether the version is a delete marker.
func (v *version) deleted() bool { return v.Attr == nil }

// nameHistory is what a name was in one of its directories.
type nameHistory struct {
	dir eggs.InodeID
	client.Version
}

// noVersion is the id of the version that a key has without versioning. There is one at most.
const noVersion = "null"

// idAt returns the id of the version that begins at a time.
func (s *settings) idAt(t eggs.Time) string {
	if s.versioningAt(t) != types.BucketVersioningStatusEnabled {
		return noVersion
	}
	return fmt.Sprintf("%016x", int64(t))
}

// idOf returns the id of the version that a key leads to now.
func (s *settings) idOf(e client.Entry) string {
	if e.Target.IsDir() {
		return noVersion
	}
	return s.idAt(e.Time)
}

// timeOf is the reverse of idAt. It returns 0 for an id that another store may have made: no version here has it. It
// returns an S3 error.
func timeOf(id string) (eggs.Time, error) {
	odd := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	if id == "" || strings.ContainsFunc(id, odd) {
		return 0, s3err.GetInvalidArgumentErr(s3err.InvalidArgVersionId, id)
	}
	t, err := strconv.ParseInt(id, 16, 64)
	if err != nil || len(id) != 16 {
		return 0, nil
	}
	return eggs.Time(t), nil
}

// history returns the versions of a key, newest first, given all that its name was, oldest first. Of the time in which
// the bucket kept no versions it has the last one only, as S3 does.
func (s *settings) history(all []nameHistory) []version {
	var out []version
	there := false // the last one is an object
	for i, p := range all {
		// What is not owned was renamed or restored, and continues as another version.
		object := p.Target.Kind() == eggs.KindFile && p.Attr != nil && (p.Owned || p.To == 0)
		if object {
			out = append(out, version{at: p.From, nameHistory: p})
		} else if there {
			out = append(out, version{at: p.From})
		}
		there = object
		if there && p.To != 0 && (i+1 == len(all) || all[i+1].From > p.To) {
			out = append(out, version{at: p.To})
			there = false
		}
	}
	slices.Reverse(out)
	shown, before := out[:0], false
	for i, v := range out {
		v.id, v.latest = s.idAt(v.at), i == 0
		if v.id == noVersion {
			if before || v.deleted() && s.versioningAt(v.at) == "" {
				before = true
				continue
			}
			before = true
		}
		shown = append(shown, v)
	}
	return shown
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
	return []version{{id: noVersion, at: e.Time, latest: true, nameHistory: nameHistory{Version: client.Version{
		Name: e.Name, Target: e.Target, From: e.Time, Attr: e.Attr,
	}}}}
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
	if e, err := g.current(ctx, bucket, key); err == nil && s.idOf(e) == id {
		return e, nil
	}
	all, err := g.versionsOf(ctx, bucket, key)
	if err != nil {
		return client.Entry{}, g.fail(err)
	}
	i := slices.IndexFunc(all, func(v version) bool { return v.id == id })
	switch {
	case i < 0:
		return client.Entry{}, s3err.GetNoSuchVersionErr(key, id)
	case all[i].deleted():
		return client.Entry{}, s3err.GetAPIError(s3err.ErrMethodNotAllowed)
	}
	v := &all[i]
	return client.Entry{Name: v.Name, Target: v.Target, Time: v.at, Attr: v.Attr}, nil
}

// versionID returns the id of what a key leads to now, as answers name it. It is empty for a bucket in which versioning
// was never switched on. It returns an S3 error.
func (g *Gateway) versionID(ctx context.Context, bucket eggs.InodeID, e client.Entry) (string, error) {
	s, _, err := g.settings(ctx, bucket)
	if err != nil || s.versioningNow() == "" {
		return "", g.fail(err)
	}
	return s.idOf(e), nil
}

// past is the current tree together with its snapshots.
type past struct {
	*Gateway
	set *settings
}

// incarnations bounds the removed directories of one name that are looked through: the newest. Deleting the last object
// of a directory removes it, and the next object makes another one.
const incarnations = 100

func (t past) lookupDir(ctx context.Context, dirs []eggs.InodeID, name string) ([]eggs.InodeID, error) {
	all, err := t.names(ctx, dirs, name)
	return dirsOf(all), err
}

// dirsOf returns the directory that has a name, and those that were removed under it, newest first.
func dirsOf(all []nameHistory) []eggs.InodeID {
	var dirs []eggs.InodeID
	for _, p := range slices.Backward(all) {
		if p.isDir() && len(dirs) < incarnations {
			dirs = append(dirs, p.Target)
		}
	}
	return dirs
}

// isDir reports whether the name leads to a directory, or did when that was removed.
func (p *nameHistory) isDir() bool {
	a := p.Attr
	return p.Target.IsDir() && a != nil && (p.To == 0 || a.Removed && a.LastOwner == p.dir && a.LastTime == p.From)
}

// names returns what a name was in some directories that count as one, oldest first.
func (t past) names(ctx context.Context, dirs []eggs.InodeID, name string) ([]nameHistory, error) {
	var all []nameHistory
	for _, dir := range dirs {
		versions, err := t.c.Versions(ctx, dir, name)
		if eggs.KindOf(err) == eggs.NotExist { // the collector has the directory
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, v := range client.Finished(versions) {
			all = append(all, nameHistory{dir, v})
		}
	}
	slices.SortStableFunc(all, func(a, b nameHistory) int { return cmp.Compare(a.From, b.From) })
	return all, nil
}
