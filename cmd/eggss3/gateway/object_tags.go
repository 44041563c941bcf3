package gateway

import (
	"context"
	"errors"

	"github.com/versity/versitygw/s3err"

	"eggsfs/eggs"
)

// ObjectTags serves the tagging requests for objects. Its methods return the id of the version that they used, which
// is empty in a bucket without versioning, and S3 errors.
type ObjectTags struct{ g *Gateway }

// ObjectTags returns the tags of the gateway's objects.
func (g *Gateway) ObjectTags() ObjectTags { return ObjectTags{g} }

// Get returns the tags of an object.
func (t ObjectTags) Get(ctx context.Context, bucket, key, version string) (map[string]string, string, error) {
	e, id, err := findReadable(ctx, t.g, bucket, key, version)
	if err != nil {
		return nil, "", err
	}
	return tagsOf(e.Attr), id, nil
}

// Put replaces the tags of an object.
func (t ObjectTags) Put(ctx context.Context, bucket, key, version string, tags map[string]string) (string, error) {
	e, id, err := t.g.find(ctx, bucket, key, version)
	if err == nil {
		err = t.g.permitChange(ctx, e.Attr, version)
	}
	if err != nil {
		return "", err
	}
	if len(tags) == 0 {
		err = t.g.c.RemoveXattr(ctx, e.Attr.ID, tagsAttr)
		if errors.Is(err, eggs.NotExist) {
			err = nil
		}
		return id, t.g.fail(err)
	}
	v := encodeTags(tags)
	err = t.g.c.SetXattr(ctx, e.Attr.ID, tagsAttr, v, false, false)
	if errors.Is(err, eggs.TooLarge) {
		return id, s3err.GetMetadataTooLargeErr(len(v), eggs.MaxXattrBytes)
	}
	return id, t.g.fail(err)
}
