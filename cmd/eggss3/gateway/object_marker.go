package gateway

import (
	"context"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/eggs"
)

// errKept is the error of deleting a version.
var errKept = s3err.APIError{
	Code: "NotImplemented", HTTPStatusCode: http.StatusNotImplemented,
	Description: "Versions go when the snapshot policy of their directory says so. Only the newest delete marker can " +
		"be deleted, which brings the object back.",
}

// addMarker tells the client of the delete marker that its request made, or found.
func (g *Gateway) addMarker(ctx context.Context, d *deleted, key string) error {
	if _, err := placeOf(key); err != nil {
		return nil // no object can have this key
	}
	all, err := g.versionsOf(ctx, d.bucket, key)
	if err == nil && len(all) > 0 && all[0].deleted() {
		d.DeleteMarker, d.VersionId = pointer(true), &all[0].id
	}
	return err
}

// deleteVersion deletes a delete marker: what was deleted is the object again. It returns an S3 error.
func (g *Gateway) deleteVersion(ctx context.Context, d deleted, in *s3.DeleteObjectInput) (deleted, error) {
	d.VersionId = in.VersionId
	if *in.VersionId != noVersion {
		if _, err := timeOf(*in.VersionId); err != nil {
			return d, err
		}
	}
	all, err := g.versionsOf(ctx, d.bucket, value(in.Key))
	if err != nil {
		return d, g.fail(err)
	}
	i := slices.IndexFunc(all, func(v version) bool { return v.id == *in.VersionId })
	switch {
	case i < 0:
		return d, nil
	case i > 0 || !all[0].deleted() || len(all) == 1:
		return d, errKept
	}
	d.DeleteMarker = pointer(true)
	return d, g.restoreVersion(ctx, d.bucket, in, all[1])
}

// restoreVersion makes an old version of a key the object. It returns an S3 error.
func (g *Gateway) restoreVersion(ctx context.Context, bucket eggs.InodeID, in *s3.DeleteObjectInput, v version) error {
	p, err := placeOf(*in.Key)
	if err != nil {
		return err
	}
	if dir, err := g.parent(ctx, bucket, p); err == nil && dir == v.dir {
		return g.fail(g.c.Undelete(ctx, dir, v.Version, p.name, false))
	}
	x, err := copiedXattrs(v.Attr, &s3response.CopyObjectInput{}) // its directory was removed, and cannot get names
	if err != nil {
		return err
	}
	o := newObject{bucket: *in.Bucket, at: p, xattrs: x, ifNoneMatch: pointer("*")}
	_, err = g.copy(ctx, v.Attr, &o, checksum{Algorithm: checksumOf(v.Attr).Algorithm})
	return err
}
