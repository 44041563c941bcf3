package main

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/encoding/httpbinding"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3response"
)

// keyEncoding is the encoding-type of a listing, which versitygw does not pass on. With "url", keys are
// percent-encoded: XML cannot represent all bytes of a name.
type keyEncoding types.EncodingType

// encodingOf returns the encoding that a request asks for. It returns an S3 error.
func encodingOf(ctx context.Context) (keyEncoding, error) {
	e := types.EncodingType(ctx.(*fasthttp.RequestCtx).QueryArgs().Peek("encoding-type"))
	if e != "" && e != types.EncodingTypeUrl {
		return "", invalidArgument("The only encoding-type is url.")
	}
	return keyEncoding(e), nil
}

// text encodes a key. A space becomes %20, which clients decode correctly whether or not they take + for a space.
func (e keyEncoding) text(key string) string {
	if e == "" {
		return key
	}
	return httpbinding.EscapePath(key, false)
}

// fields encodes those fields of a response that are set.
func (e keyEncoding) fields(keys ...**string) {
	for _, key := range keys {
		if *key != nil {
			*key = new(e.text(**key))
		}
	}
}

func (e keyEncoding) page(objects []s3response.Object, prefixes []types.CommonPrefix) {
	for i := range objects {
		e.fields(&objects[i].Key)
	}
	for i := range prefixes {
		e.fields(&prefixes[i].Prefix)
	}
}

// ListObjects applies encoding-type. As in S3, it does not encode Prefix, which botocore does not decode here.
func (b backend) ListObjects(ctx context.Context, in *s3.ListObjectsInput) (
	out s3response.ListObjectsResult, err error,
) {
	e, err := encodingOf(ctx)
	if err == nil {
		out, err = b.Gateway.ListObjects(ctx, in)
	}
	out.EncodingType = types.EncodingType(e)
	e.fields(&out.Delimiter, &out.Marker, &out.NextMarker)
	e.page(out.Contents, out.CommonPrefixes)
	return out, err
}

// ListObjectsV2 applies encoding-type, and repeats an empty continuation token.
func (b backend) ListObjectsV2(ctx context.Context, in *s3.ListObjectsV2Input) (
	out s3response.ListObjectsV2Result, err error,
) {
	e, err := encodingOf(ctx)
	if err == nil {
		out, err = b.Gateway.ListObjectsV2(ctx, in)
	}
	if ctx.(*fasthttp.RequestCtx).QueryArgs().Has("continuation-token") {
		out.ContinuationToken = in.ContinuationToken
	}
	out.EncodingType = types.EncodingType(e)
	e.fields(&out.Prefix, &out.Delimiter, &out.StartAfter)
	e.page(out.Contents, out.CommonPrefixes)
	return out, err
}

// ListObjectVersions applies encoding-type.
func (b backend) ListObjectVersions(ctx context.Context, in *s3.ListObjectVersionsInput) (
	out s3response.ListVersionsResult, err error,
) {
	e, err := encodingOf(ctx)
	if err == nil {
		out, err = b.Gateway.ListObjectVersions(ctx, in)
	}
	out.EncodingType = types.EncodingType(e)
	e.fields(&out.Prefix, &out.Delimiter, &out.KeyMarker, &out.NextKeyMarker)
	e.page(nil, out.CommonPrefixes)
	for i := range out.Versions {
		e.fields(&out.Versions[i].Key)
	}
	for i := range out.DeleteMarkers {
		e.fields(&out.DeleteMarkers[i].Key)
	}
	return out, err
}

// ListMultipartUploads applies encoding-type.
func (b backend) ListMultipartUploads(ctx context.Context, in *s3.ListMultipartUploadsInput) (
	out s3response.ListMultipartUploadsResult, err error,
) {
	e, err := encodingOf(ctx)
	if err == nil {
		out, err = b.Gateway.ListMultipartUploads(ctx, in)
	}
	out.EncodingType = string(e)
	for _, key := range []*string{&out.Prefix, &out.Delimiter, &out.KeyMarker, &out.NextKeyMarker} {
		*key = e.text(*key)
	}
	for i, u := range out.Uploads {
		out.Uploads[i].Key = e.text(u.Key)
	}
	for i, p := range out.CommonPrefixes {
		out.CommonPrefixes[i].Prefix = e.text(p.Prefix)
	}
	return out, err
}
