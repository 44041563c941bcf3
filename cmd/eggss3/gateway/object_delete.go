package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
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
	bucket eggs.InodeID
	dirs   []string // the directories that led to it
}

// DeleteObject deletes an object, and the directories above it that are empty then. An object that is not there is
// deleted already, unless the request has If-Match: only one of several such requests succeeds.
func (g *Gateway) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput) (*s3.DeleteObjectOutput, error) {
	d, err := g.delete(ctx, in)
	if err != nil {
		return nil, err
	}
	g.prune(ctx, d.bucket, d.dirs)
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
	for i, o := range objects {
		all.Go(func() error {
			done[i], errs[i] = g.delete(ctx, &s3.DeleteObjectInput{
				Bucket: in.Bucket, Key: o.Key, VersionId: o.VersionId, IfMatch: o.ETag,
				IfMatchLastModifiedTime: o.LastModifiedTime, IfMatchSize: o.Size,
			})
			return nil
		})
	}
	_ = all.Wait()
	dirs := make(map[string][]string)
	for i, o := range objects {
		if errs[i] != nil {
			out.Error = append(out.Error, s3err.ObjectDeleteError(o.Key, o.VersionId, errs[i]))
			continue
		}
		d := types.DeletedObject{Key: o.Key, VersionId: o.VersionId, DeleteMarker: done[i].DeleteMarker}
		if value(d.DeleteMarker) {
			d.DeleteMarkerVersionId = done[i].VersionId
		}
		out.Deleted = append(out.Deleted, d)
		dirs[strings.Join(done[i].dirs, "/")] = done[i].dirs
	}
	for _, d := range deepestFirst(dirs) {
		g.prune(ctx, bucket, d)
	}
	return out, nil
}

// deepestFirst returns directories so that each comes before those above it.
func deepestFirst(dirs map[string][]string) [][]string {
	all := make([][]string, 0, len(dirs))
	for _, d := range dirs {
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b []string) int { return len(b) - len(a) })
	return all
}

// delete deletes an object. It returns an S3 error.
func (g *Gateway) delete(ctx context.Context, in *s3.DeleteObjectInput) (d deleted, err error) {
	if d.bucket, err = g.bucket(ctx, value(in.Bucket)); err != nil {
		return d, err
	}
	set, _, err := g.settings(ctx, d.bucket)
	if err != nil {
		return d, g.fail(err)
	}
	versioned := set.versioningNow() != ""
	if id := value(in.VersionId); id != "" && (versioned || id != noVersion) {
		if in.IfMatch != nil || in.IfMatchSize != nil || in.IfMatchLastModifiedTime != nil {
			return d, errConditionalVersion
		}
		return g.deleteVersion(ctx, d, in)
	}
	for range putTries {
		e, err := g.current(ctx, d.bucket, value(in.Key))
		if errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchKey)) && in.IfMatch == nil {
			if err = nil; versioned {
				err = g.addMarker(ctx, &d, value(in.Key))
			}
			return d, g.fail(err)
		}
		if err != nil {
			return d, err
		}
		if err := mayDelete(e.Attr, in); err != nil {
			return d, err
		}
		p, err := placeOf(*in.Key)
		if err == nil {
			err = g.remove(ctx, d.bucket, p, e)
		}
		if again(err) { // it was replaced or deleted just now
			continue
		}
		if d.dirs = p.dirs; err == nil && versioned && !p.folder {
			err = g.addMarker(ctx, &d, *in.Key)
		}
		return d, g.fail(err)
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
	if err == nil && p.folder { // its ETag goes last, so that the client can repeat what fails on the way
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
