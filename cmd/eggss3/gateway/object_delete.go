package gateway

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

// deletesAtOnce is how many objects of one request are deleted at a time: as many as share a commit or two.
const deletesAtOnce = 32

// errConditionalVersion is the error of a delete that has both a version id and a condition.
var errConditionalVersion = s3err.APIError{
	Code: "NotImplemented", HTTPStatusCode: http.StatusNotImplemented,
	Description: "A delete with a version id cannot have a condition.",
}

// deleted is what a request has deleted.
type deleted struct {
	s3.DeleteObjectOutput
	dirs []string // the directories that led to it
}

// DeleteObject deletes an object, and the directories above it that are empty then. An object that is not there is
// deleted already, unless the request has If-Match: only one of several such requests succeeds.
func (g *Gateway) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput) (*s3.DeleteObjectOutput, error) {
	bucket, err := g.bucket(ctx, value(in.Bucket))
	if err != nil {
		return nil, err
	}
	k := versionsToDelete(ctx, g, value(in.Bucket), bucket, value(in.Key), value(in.BypassGovernanceRetention))
	d, err := g.delete(ctx, k, in)
	if g.prune(ctx, bucket, d.dirs, k.dirs); err != nil {
		return nil, err
	}
	return &d.DeleteObjectOutput, nil
}

// DeleteObjects deletes several objects.
func (g *Gateway) DeleteObjects(ctx context.Context, in *s3.DeleteObjectsInput) (
	out s3response.DeleteResult, err error,
) {
	bucket, err := g.bucket(ctx, value(in.Bucket))
	if err != nil {
		return out, err
	}
	objects := in.Delete.Objects
	done, errs := make([]deleted, len(objects)), make([]error, len(objects))
	var all errgroup.Group
	all.SetLimit(deletesAtOnce)
	byKey := make(map[string][]int)
	for i, o := range objects {
		byKey[value(o.Key)] = append(byKey[value(o.Key)], i)
	}
	for i, d := range g.deletePlain(ctx, bucket, objects, byKey) {
		if d != nil {
			done[i].dirs, errs[i] = d.dirs, g.fail(d.Err)
			delete(byKey, value(objects[i].Key))
		}
	}
	// Neighbours are often in one shard, and share its commits.
	keys := slices.SortedFunc(maps.Keys(byKey), func(a, b string) int {
		return cmp.Or(cmp.Compare(turnOf(a), turnOf(b)), strings.Compare(a, b))
	})
	for n, key := range keys {
		if n > 0 && turnOf(key) != turnOf(keys[n-1]) {
			_ = all.Wait() // each key has an error of its own
		}
		list := byKey[key]
		// Oldest first, so that no version is restored only to be deleted.
		slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(ageRank(objects[a]), ageRank(objects[b])) })
		all.Go(func() error {
			k := versionsToDelete(ctx, g, value(in.Bucket), bucket, key, value(in.BypassGovernanceRetention))
			for _, i := range list {
				o := objects[i]
				done[i], errs[i] = g.delete(ctx, k, &s3.DeleteObjectInput{
					VersionId: o.VersionId, IfMatch: o.ETag, IfMatchLastModifiedTime: o.LastModifiedTime,
					IfMatchSize: o.Size,
				})
			}
			return nil
		})
	}
	_ = all.Wait()
	paths := make([][]string, len(objects))
	for i, o := range objects {
		paths[i] = done[i].dirs
		if errs[i] != nil {
			out.Error = append(out.Error, s3err.ObjectDeleteError(o.Key, o.VersionId, errs[i]))
			continue
		}
		d := types.DeletedObject{Key: o.Key, VersionId: o.VersionId, DeleteMarker: done[i].DeleteMarker}
		if value(d.DeleteMarker) {
			d.DeleteMarkerVersionId = done[i].VersionId
		}
		out.Deleted = append(out.Deleted, d)
	}
	g.pruneAll(ctx, bucket, paths, owned(ctx, dirMode))
	return out, nil
}

// turnOf orders the keys of a DeleteObjects, so that a directory is empty at its turn: files, and then the deepest
// directories.
func turnOf(key string) int {
	if !strings.HasSuffix(key, "/") {
		return math.MinInt
	}
	return -strings.Count(key, "/")
}

// ageRank orders the versions of a key by their likely age.
func ageRank(o types.ObjectIdentifier) eggs.Time {
	t, _ := timeOf(value(o.VersionId))
	return t
}

func versionsToDelete(
	ctx context.Context, g *Gateway, name string, bucket eggs.InodeID, key string, bypass bool,
) *keyVersions {
	bypass = bypass && g.Authorize(ctx, name, key, auth.BypassGovernanceRetentionAction) == nil
	return &keyVersions{g: g, name: name, bucket: bucket, key: key, bypass: bypass, dirs: owned(ctx, dirMode)}
}

// delete deletes an object or a version. Of in it reads the version id and the conditions. It returns an S3 error.
func (g *Gateway) delete(ctx context.Context, k *keyVersions, in *s3.DeleteObjectInput) (d deleted, err error) {
	set, _, err := g.settings(ctx, k.bucket)
	if err != nil {
		return d, g.fail(err)
	}
	versioned := set.versioningNow() != ""
	p, invalid := placeOf(k.key)
	if id := value(in.VersionId); id != "" && (versioned || id != noVersion) {
		if in.IfMatch != nil || in.IfMatchSize != nil || in.IfMatchLastModifiedTime != nil {
			return d, errConditionalVersion
		}
		denied := g.Authorize(ctx, k.name, k.key, auth.DeleteObjectVersionAction)
		if set.owner == "" && personOf(ctx) != nil {
			denied = errKeepsVersions
		}
		marker, err := k.delete(ctx, id, denied)
		d.VersionId, d.DeleteMarker, d.dirs = &id, pointer(marker), p.dirs
		return d, g.fail(err)
	}
	marks := versioned && invalid == nil && !p.folder
	for try := range putTries {
		e, err := g.current(ctx, k.bucket, k.key)
		switch {
		case errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchKey)) && in.IfMatch == nil:
			if invalid == nil && p.folder { // a directory that is no object is still listed as a prefix
				removed, err := g.removeUnmarked(ctx, k.bucket, p)
				if removed {
					d.dirs = p.dirs
				}
				return d, g.fail(err)
			}
			if !marks {
				return d, nil
			}
		case err != nil:
			return d, err
		default:
			if err := mayDelete(e.Attr, in); err != nil {
				return d, err
			}
		}
		id := ""
		if d.dirs, k.all = p.dirs, nil; marks {
			id, err = k.addMarker(ctx, set, p, e)
		} else {
			err = g.remove(ctx, k.bucket, p, e)
		}
		if !again(err) { // otherwise it was replaced or deleted just now
			d.VersionId, d.DeleteMarker = pointer(id), pointer(id != "")
			return d, g.fail(err)
		}
		backoff.Sleep(ctx, putPause<<min(try, 3))
	}
	return d, g.fail(eggs.Conflict)
}

// mayDelete checks the conditions of a delete. It returns an S3 error.
func mayDelete(a *client.Attr, in *s3.DeleteObjectInput) error {
	c := backend.ObjectDeletePreconditions{IfMatchSize: in.IfMatchSize, IfMatchLastModTime: in.IfMatchLastModifiedTime}
	// An empty ETag matches no object. backend.TrimEtag would drop the condition.
	if etag := strings.Trim(value(in.IfMatch), `"`); in.IfMatch != nil && etag != "*" {
		c.IfMatch = &etag
	}
	return backend.EvaluateObjectDeletePreconditions(etagOf(a), modified(a), a.Size, c)
}

// remove removes what was found at a place. Kind Conflict when there is something else now, NotExist or ReadOnly when
// there is nothing.
func (g *Gateway) remove(ctx context.Context, bucket eggs.InodeID, p place, e client.Entry) error {
	dir, err := g.parent(ctx, bucket, p)
	if err == nil {
		err = g.permit(ctx, dir, e.Attr, asRm)
	}
	if err == nil && p.folder && g.permit(ctx, 0, e.Attr, asSetfattr) != nil { // then only as rmdir(1) can
		if err = g.c.Rmdir(ctx, dir, p.name); errors.Is(err, eggs.NotEmpty) {
			return errPermission
		}
	} else if err == nil && p.folder { // its ETag goes last, so that the client can repeat what fails on the way
		err = g.replaceXattrs(ctx, e.Attr, map[string][]byte{etagAttr: e.Attr.Xattrs[etagAttr]}, true)
		if err == nil {
			err = g.c.RemoveXattr(ctx, e.Target, etagAttr)
		}
		g.removeEmpty(ctx, dir, p.name)
	} else if err == nil {
		err = g.c.Unlink(ctx, dir, p.name, e.Target)
	}
	return err
}
