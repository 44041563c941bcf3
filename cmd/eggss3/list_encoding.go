package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3response"

	"eggsfs/cmd/eggss3/gateway"
)

// ListObjects undoes the encoding-type of Prefix. S3 does not encode it here, and botocore does not decode it.
//
// versitygw drops NextMarker from a list without a delimiter, as S3 does, and clients then send the last key back. That
// would be another key if XML has no form for it, so such a marker stays.
func (b backend) ListObjects(ctx context.Context, in *s3.ListObjectsInput) (s3response.ListObjectsResult, error) {
	out, err := b.Gateway.ListObjects(ctx, in)
	isEncoded := out.Prefix != nil && ctx.(*fasthttp.RequestCtx).QueryArgs().Has("encoding-type")
	needsMarker := out.Delimiter == nil && out.NextMarker != nil && gateway.IsCodedMarker(*out.NextMarker)
	amend(ctx, func(body []byte) (_ []byte, err error) {
		if needsMarker {
			const end = "</ListBucketResult>"
			body = bytes.Replace(body, []byte(end), []byte("<NextMarker>"+*out.NextMarker+"</NextMarker>"+end), 1)
		}
		start, end := bytes.Index(body, []byte("<Prefix>")), bytes.Index(body, []byte("</Prefix>"))
		if !isEncoded || start < 0 {
			return body, nil
		}
		var plain bytes.Buffer
		err = xml.EscapeText(&plain, []byte(*out.Prefix))
		return slices.Concat(body[:start+len("<Prefix>")], plain.Bytes(), body[end:]), err
	})
	return out, err
}

// ListObjectsV2 repeats an empty continuation token.
func (b backend) ListObjectsV2(ctx context.Context, in *s3.ListObjectsV2Input) (s3response.ListObjectsV2Result, error) {
	out, err := b.Gateway.ListObjectsV2(ctx, in)
	if ctx.(*fasthttp.RequestCtx).QueryArgs().Has("continuation-token") {
		out.ContinuationToken = in.ContinuationToken
	}
	return out, err
}
