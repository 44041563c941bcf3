package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
)

// HeaderError is an error of GetObject or HeadObject whose response has headers.
type HeaderError struct {
	s3err.S3Error
	Headers map[string]string
}

func (e *HeaderError) Unwrap() error { return e.S3Error }

func isNotModified(err error) bool { return errors.Is(err, s3err.GetAPIError(s3err.ErrNotModified)) }

// withValidators adds to status 304 the headers with which a cache renews its copy.
func withValidators(a *client.Attr, version string, err error) error {
	if !isNotModified(err) {
		return err
	}
	headers := map[string]string{"ETag": etagOf(a), "Last-Modified": modified(a).Format(http.TimeFormat)}
	p := propsOf(a)
	if p.CacheControl != nil {
		headers["Cache-Control"] = *p.CacheControl
	}
	if p.Expires != nil {
		headers["Expires"] = *p.Expires
	}
	if version != "" {
		headers["x-amz-version-id"] = version
	}
	return &HeaderError{s3err.GetAPIError(s3err.ErrNotModified), headers}
}

// withDeleteMarker adds to the error of a read that the key or version is a delete marker, if it is one.
func withDeleteMarker(ctx context.Context, g *Gateway, in *s3.HeadObjectInput, err error) error {
	refusal, _ := errors.AsType[s3err.S3Error](err)
	if !errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchKey)) &&
		!errors.Is(err, s3err.GetAPIError(s3err.ErrMethodNotAllowed)) {
		return err
	}
	if s, failed := g.set(ctx, value(in.Bucket)); failed != nil || s.versioningNow() == "" {
		return err
	}
	bucket, failed := g.bucket(ctx, value(in.Bucket))
	if failed != nil {
		return err
	}
	all, _ := g.versionsOf(ctx, bucket, value(in.Key)) // the error is right without the headers, too
	i := slices.IndexFunc(all, func(v version) bool { return value(in.VersionId) == "" || v.id == *in.VersionId })
	if i < 0 || !all[i].deleted() {
		return err
	}
	return &HeaderError{refusal, map[string]string{
		"x-amz-delete-marker": "true", "x-amz-version-id": all[i].id,
		"Last-Modified": all[i].at.Std().UTC().Format(http.TimeFormat),
	}}
}
