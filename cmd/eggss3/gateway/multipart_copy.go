package gateway

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
)

// maxPartCopy is the size of the largest part that is copied, in bytes, as in S3.
const maxPartCopy = 5 << 30

// sourceModeAttr, followed by a mode in octal, is an attribute of an upload's directory: a source of its parts has that
// mode. Each mode has its own, so that concurrent parts need no lock.
const sourceModeAttr = "user.s3.source-mode."

// commonMode returns the permission bits that all sources of an upload have, or nil if none is recorded.
func commonMode(xattrs map[string][]byte) (common *uint32) {
	for name := range xattrs {
		var mode uint32
		if _, err := fmt.Sscanf(name, sourceModeAttr+"%o", &mode); err == nil && common != nil {
			*common &= mode
		} else if err == nil {
			common = new(mode & 0o777)
		}
	}
	return common
}

// recordMode limits the mode of an upload's object to that of a source.
func (g *Gateway) recordMode(ctx context.Context, u *upload, mode uint32) error {
	if u.mode != nil && *u.mode&^mode == 0 {
		return nil
	}
	return g.c.SetXattr(ctx, u.dir, fmt.Sprintf(sourceModeAttr+"%o", mode), []byte{}, false, false)
}

// UploadPartCopy stores a part of what an object has, or of a range of it.
func (g *Gateway) UploadPartCopy(ctx context.Context, in *s3.UploadPartCopyInput) (
	out s3response.CopyPartResult, err error,
) {
	u, err := g.upload(ctx, value(in.Bucket), value(in.Key), value(in.UploadId))
	if err != nil {
		return out, err
	}
	source, err := ParseCopySource(value(in.CopySource))
	if err != nil {
		return out, err
	}
	original, version, err := g.copySource(ctx, source, value(in.ExpectedSourceBucketOwner))
	if err != nil {
		return out, err
	}
	from := original.Attr
	offset, length, err := backend.ParseCopySourceRange(from.Size, value(in.CopySourceRange))
	if err != nil {
		return out, err
	}
	if length = min(length, from.Size-offset); length > maxPartCopy {
		return out, s3err.GetCopySourceObjectTooLargeErr(maxPartCopy)
	}
	err = mayCopy(from, backend.PreConditions{
		IfMatch: in.CopySourceIfMatch, IfNoneMatch: in.CopySourceIfNoneMatch,
		IfModSince: in.CopySourceIfModifiedSince, IfUnmodeSince: in.CopySourceIfUnmodifiedSince,
	})
	if err != nil {
		return out, err
	}
	if copies, err := g.copiesMode(ctx, source.Bucket, *in.Bucket); err != nil {
		return out, err
	} else if copies {
		if err := g.recordMode(ctx, u, from.Mode&0o777); err != nil {
			return out, g.fail(err)
		}
	}
	r, err := g.open(ctx, span{InodeID: from.ID, from: offset, size: length})
	if err != nil {
		return out, g.fail(err)
	}
	defer r.Close()
	a, sum, err := g.storePart(ctx, u, value(in.PartNumber), r, length, checksum{})
	if err != nil {
		return out, err
	}
	out = s3response.CopyPartResult{ETag: pointer(etagOf(a)), LastModified: modified(a), CopySourceVersionId: version}
	sum.put(&out)
	return out, nil
}
