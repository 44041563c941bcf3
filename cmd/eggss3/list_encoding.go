package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3response"
)

// ListObjects undoes the encoding-type of Prefix. S3 does not encode it here, and botocore does not decode it.
func (b backend) ListObjects(ctx context.Context, in *s3.ListObjectsInput) (s3response.ListObjectsResult, error) {
	out, err := b.Gateway.ListObjects(ctx, in)
	if out.Prefix != nil && ctx.(*fasthttp.RequestCtx).QueryArgs().Has("encoding-type") {
		amend(ctx, func(body []byte) ([]byte, error) {
			start, end := bytes.Index(body, []byte("<Prefix>")), bytes.Index(body, []byte("</Prefix>"))
			if start < 0 {
				return body, nil
			}
			var plain bytes.Buffer
			err := xml.EscapeText(&plain, []byte(*out.Prefix))
			return slices.Concat(body[:start+len("<Prefix>")], plain.Bytes(), body[end:]), err
		})
	}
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
