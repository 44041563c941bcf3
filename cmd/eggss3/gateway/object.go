package gateway

import (
	"context"
	"errors"
	"mime"
	"path"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
)

// defaultType is the content type of an object of which nothing else is known, as in S3.
const defaultType = "binary/octet-stream"

// find returns the object of a key, and the id of its version where there are versions. It returns an S3 error.
func (g *Gateway) find(ctx context.Context, bucket, key, version string) (e client.Entry, id string, err error) {
	dir, err := g.bucket(ctx, bucket)
	if err != nil {
		return e, "", err
	}
	if version == "" {
		e, err = g.current(ctx, dir, key)
	} else {
		e, err = g.version(ctx, dir, key, version)
	}
	if err == nil {
		id, err = g.versionID(ctx, dir, e)
	}
	return e, id, err
}

// current returns what a key leads to now. It returns an S3 error.
func (g *Gateway) current(ctx context.Context, bucket eggs.InodeID, key string) (client.Entry, error) {
	p, err := placeOf(key)
	if _, ok := errors.AsType[s3err.KeyTooLongError](err); ok {
		return client.Entry{}, err
	}
	var e client.Entry
	if err == nil {
		_, e, err = g.at(ctx, bucket, p)
		if err != nil {
			return e, g.fail(err)
		}
	}
	if e.Attr == nil || e.Target.IsDir() != p.folder || !isObject(e.Attr) {
		return client.Entry{}, s3err.GetAPIError(s3err.ErrNoSuchKey)
	}
	return e, nil
}

// at returns the directory of a place and what is there, be it an object or not. dir is 0 if there is none, and e.Attr
// is nil if there is nothing.
func (g *Gateway) at(ctx context.Context, bucket eggs.InodeID, p place) (dir eggs.InodeID, e client.Entry, err error) {
	dir, err = g.parent(ctx, bucket, p)
	if err == nil {
		e, err = g.c.Lookup(ctx, dir, p.name)
	}
	if errors.Is(err, eggs.NotExist) || errors.Is(err, eggs.NotDir) {
		err = nil
	}
	return dir, e, err
}

// modified is when an object was modified, as exactly as the headers of HTTP can say it.
func modified(a *client.Attr) time.Time { return a.Mtime.Std().UTC().Truncate(time.Second) }

// mayRead checks the conditions of a request that reads an object. It returns an S3 error.
func mayRead(a *client.Attr, c backend.PreConditions) error {
	if t := c.IfUnmodeSince; t != nil { // PreConditions has it that the object must be older, S3 that it may be as old
		later := t.Add(time.Nanosecond)
		c.IfUnmodeSince = &later
	}
	return backend.EvaluatePreconditions(etagOf(a), modified(a), c)
}

// contentType returns the content type of an object that has none in its attributes.
func contentType(key string, a *client.Attr) *string {
	if a.ID.IsDir() {
		return pointer(backend.DirContentType)
	}
	if t := mime.TypeByExtension(path.Ext(key)); t != "" {
		return &t
	}
	return pointer(defaultType)
}

// HeadObject describes an object. It fails if it can't compute an MD5 that is due, or a sync would skip the object.
func (g *Gateway) HeadObject(ctx context.Context, in *s3.HeadObjectInput) (*s3.HeadObjectOutput, error) {
	out, s, err := g.head(ctx, in)
	if err != nil || !needsMD5(s.Attr) {
		return out, err
	}
	sum, err := g.md5Of(ctx, s.Attr)
	if err != nil {
		return nil, g.fail(err)
	}
	addMD5(out.Metadata, s.Attr, sum)
	return out, nil
}

// CheckReadable fails as HeadObject does for an object that is missing or forbidden, but reads no contents.
func (g *Gateway) CheckReadable(ctx context.Context, in *s3.HeadObjectInput) error {
	_, _, err := g.head(ctx, in)
	return err
}

// head describes an object, and says where in it the bytes begin that the request asks for. It returns an S3 error.
func (g *Gateway) head(ctx context.Context, in *s3.HeadObjectInput) (*s3.HeadObjectOutput, span, error) {
	e, version, err := findReadable(ctx, g, value(in.Bucket), value(in.Key), value(in.VersionId))
	if err != nil {
		return nil, span{}, withDeleteMarker(ctx, g, in, err)
	}
	a := e.Attr
	if err := mayRead(a, backend.PreConditions{
		IfMatch: in.IfMatch, IfNoneMatch: in.IfNoneMatch,
		IfModSince: in.IfModifiedSince, IfUnmodeSince: in.IfUnmodifiedSince,
	}); err != nil {
		return nil, span{}, withValidators(a, version, err)
	}
	ranged := value(in.Range)
	if ifRange, ok := ctx.Value(IfRangeKey{}).(string); ok && !isValidatorOf(a, ifRange) {
		ranged = "" // or a resumed download would mix two objects
	}
	s, err := spanOf(a, ranged, in.PartNumber)
	if err != nil {
		return nil, span{}, err
	}
	p := propsOf(a)
	if needsMD5(a) {
		dropMD5(p.Metadata)
	}
	if p.ContentType == nil {
		p.ContentType = contentType(*in.Key, a)
	}
	when, etag := modified(a), etagOf(a)
	out := &s3.HeadObjectOutput{
		AcceptRanges: pointer("bytes"), ContentLength: &s.size, ContentRange: s.header(a.Size), PartsCount: s.parts,
		ContentType: p.ContentType, CacheControl: p.CacheControl, ContentDisposition: p.ContentDisposition,
		ContentEncoding: p.ContentEncoding, ContentLanguage: p.ContentLanguage, ExpiresString: p.Expires,
		WebsiteRedirectLocation: p.WebsiteRedirectLocation, Metadata: p.Metadata,
		TagCount: pointer(int32(len(tagsOf(a)))), ETag: &etag, LastModified: &when,
		StorageClass: types.StorageClassStandard, VersionId: pointer(version),
	}
	if lock := e.ObjectLock; lock.Until != 0 {
		out.ObjectLockMode, out.ObjectLockRetainUntilDate = modeOf(lock), new(lock.Until.Std().UTC())
	}
	if e.ObjectLock.LegalHold {
		out.ObjectLockLegalHoldStatus = types.ObjectLockLegalHoldStatusOn
	}
	if in.ChecksumMode == types.ChecksumModeEnabled {
		var sum checksum
		if in.PartNumber != nil {
			sum = partChecksum(a, *in.PartNumber)
		}
		if sum.Value == "" && s.size == a.Size {
			sum = checksumOf(a)
		}
		out.ChecksumType = sum.Type
		sum.put(out)
	}
	return out, s, nil
}

// ObjectAttributes serves GetObjectAttributes. It also returns the number of parts, for which the response has no
// field.
func (g *Gateway) ObjectAttributes(ctx context.Context, in *s3.GetObjectAttributesInput) (
	out s3response.GetObjectAttributesResponse, parts int, err error,
) {
	e, version, err := findReadable(ctx, g, value(in.Bucket), value(in.Key), value(in.VersionId))
	if errors.Is(err, s3err.GetAPIError(s3err.ErrMethodNotAllowed)) {
		out.DeleteMarker, out.VersionId = pointer(true), in.VersionId
		return out, 0, s3err.GetAPIError(s3err.ErrNoSuchKey)
	}
	if err != nil {
		return out, 0, err
	}
	when, sum := modified(e.Attr), checksumOf(e.Attr)
	etag := etagOf(e.Attr)
	out = s3response.GetObjectAttributesResponse{
		ETag: backend.TrimEtag(&etag), ObjectSize: &e.Attr.Size, StorageClass: types.StorageClassStandard,
		LastModified: &when, VersionId: pointer(version), Checksum: &types.Checksum{ChecksumType: sum.Type},
	}
	sum.put(out.Checksum)
	out.ObjectParts, parts, err = objectParts(e.Attr, in)
	return out, parts, err
}
