package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/internal/client/piececache"
)

// span is a range of an object.
type span struct {
	*client.Attr
	from, size int64
	partial    bool   // the client asked for a range or a part
	parts      *int32 // how many the object was uploaded in, if that was asked
}

// spanOf returns the bytes that a request asks for: a range, a part or all. It returns an S3 error.
func spanOf(a *client.Attr, ranged string, part *int32) (s span, err error) {
	s = span{Attr: a, size: a.Size}
	if part != nil {
		var count int32
		var ok bool
		if s.from, s.size, count, ok = partRange(a, *part); !ok {
			return s, s3err.GetInvalidPartNumberRangeErr(count, *part)
		}
		if s.partial = true; valid(a, partsAttr) != "" {
			s.parts = &count
		}
		return s, nil
	}
	s.from, s.size, s.partial, err = backend.ParseObjectRange(a.Size, ranged)
	return s, err
}

// header returns the Content-Range of an answer, if it has one.
func (s span) header(size int64) *string {
	if !s.partial || s.size == 0 {
		return nil
	}
	return pointer(fmt.Sprintf("bytes %d-%d/%d", s.from, s.from+s.size-1, size))
}

// GetObject returns an object or a range of it.
func (g *Gateway) GetObject(ctx context.Context, in *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	h, s, err := g.head(ctx, &s3.HeadObjectInput{
		Bucket: in.Bucket, Key: in.Key, VersionId: in.VersionId, Range: in.Range, PartNumber: in.PartNumber,
		IfMatch: in.IfMatch, IfNoneMatch: in.IfNoneMatch, ChecksumMode: in.ChecksumMode,
		IfModifiedSince: in.IfModifiedSince, IfUnmodifiedSince: in.IfUnmodifiedSince,
	})
	if err != nil {
		return nil, err
	}
	out := &s3.GetObjectOutput{
		AcceptRanges: h.AcceptRanges, ContentLength: h.ContentLength, ContentRange: h.ContentRange,
		PartsCount: h.PartsCount, ContentType: h.ContentType, CacheControl: h.CacheControl,
		ContentDisposition: h.ContentDisposition, ContentEncoding: h.ContentEncoding,
		ContentLanguage: h.ContentLanguage, ExpiresString: h.ExpiresString,
		WebsiteRedirectLocation: h.WebsiteRedirectLocation, Metadata: h.Metadata, TagCount: h.TagCount,
		ETag: h.ETag, LastModified: h.LastModified, StorageClass: h.StorageClass, VersionId: h.VersionId,
		ChecksumType: h.ChecksumType, ChecksumCRC32: h.ChecksumCRC32, ChecksumCRC32C: h.ChecksumCRC32C,
		ChecksumCRC64NVME: h.ChecksumCRC64NVME, ChecksumSHA1: h.ChecksumSHA1, ChecksumSHA256: h.ChecksumSHA256,
		ChecksumSHA512: h.ChecksumSHA512, ChecksumMD5: h.ChecksumMD5, ChecksumXXHASH64: h.ChecksumXXHASH64,
		ChecksumXXHASH3: h.ChecksumXXHASH3, ChecksumXXHASH128: h.ChecksumXXHASH128, ObjectLockMode: h.ObjectLockMode,
		ObjectLockRetainUntilDate: h.ObjectLockRetainUntilDate, ObjectLockLegalHoldStatus: h.ObjectLockLegalHoldStatus,
	}
	out.Body, err = g.openThrough(ctx, g.Cache, s)
	if err != nil {
		return nil, g.fail(err)
	}
	return out, nil
}

// content is the body of an answer.
type content struct {
	client.Reader
	from, to int64
	cache    *piececache.Cache // may be nil
	log      *slog.Logger
}

// open returns the bytes of a span. Nothing beyond its end is fetched.
func (g *Gateway) open(ctx context.Context, s span) (io.ReadCloser, error) {
	return g.openThrough(ctx, nil, s)
}

// openThrough is open for a body that WriteTo takes from a cache, which may be nil. A span that would displace more
// than half of the cache passes it by.
func (g *Gateway) openThrough(ctx context.Context, cache *piececache.Cache, s span) (io.ReadCloser, error) {
	if s.size == 0 {
		g.c.ReadQueue().Note(s.ID, 0) // as Open does
		return http.NoBody, nil
	}
	r, err := g.c.Open(ctx, s.ID)
	if err != nil {
		return nil, err
	}
	c := &content{Reader: r, from: s.from, to: s.from + s.size, log: g.log}
	if s.size <= cache.Size()/2 {
		c.cache = cache
	} else if r, ok := r.(interface{ Expect(from, to int64) }); ok {
		r.Expect(c.from, c.to)
	}
	return c, nil
}

// Read implements io.Reader.
func (c *content) Read(p []byte) (int, error) {
	if c.from == c.to {
		return 0, io.EOF
	}
	n, err := c.ReadAt(p[:min(int64(len(p)), c.to-c.from)], c.from)
	c.from += int64(n)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// WriteTo implements io.WriterTo: the server sends the body with it.
func (c *content) WriteTo(w io.Writer) (sent int64, err error) {
	pieces := client.Pieces(c.Reader, c.from, c.to)
	if c.cache != nil {
		pieces = client.CachedPieces(c.cache, c.Reader, c.from, c.to)
	}
	for piece, err := range pieces {
		if err != nil {
			// The client sees only a closed connection.
			c.log.Warn("a download was cut off", "offset", c.from, "err", err)
			return sent, err
		}
		n, err := w.Write(piece)
		c.from += int64(n)
		sent += int64(n)
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}
