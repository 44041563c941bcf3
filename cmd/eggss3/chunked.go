package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/utils"
)

// maxUpload is the size of the largest body of a put or a part, in bytes, as in S3.
const maxUpload = 5 << 30

// chunkedKey is the key under which a request that admitChunked has admitted keeps the SHA-256 of its body.
type chunkedKey struct{}

// admitChunked is a middleware that admits a put or a part with Transfer-Encoding: chunked and no length, which
// versitygw refuses. The request must name the SHA-256 of its body: fasthttp does not tell the last chunk from a
// connection that is closed between two chunks.
func admitChunked(ctx fiber.Ctx) error {
	h, sum := &ctx.Request().Header, ctx.Get("X-Amz-Content-Sha256")
	if h.ContentLength() != -1 || ctx.Get("X-Amz-Decoded-Content-Length") != "" || ctx.Get("X-Amz-Copy-Source") != "" {
		return ctx.Next()
	}
	b, err := hex.DecodeString(sum)
	if name := operationOf(ctx).name; err != nil || len(b) != sha256.Size || name != "PutObject" && name != "UploadPart" {
		return ctx.Next()
	}
	ctx.Locals(chunkedKey{}, hex.EncodeToString(b))
	h.Set(fiber.HeaderContentLength, "0") // the body reads as empty until this is undone
	defer h.SetContentLength(-1)
	return ctx.Next()
}

// boundedBody is a body of unknown length.
type boundedBody struct{ io.Reader }

// Length tells the gateway that the request's length is only a limit.
func (boundedBody) Length() int64 { return maxUpload }

// uploadBody returns the body and the length of a put or a part. They change if admitChunked has admitted it.
func uploadBody(ctx context.Context, body io.Reader, length *int64) (io.Reader, *int64, error) {
	sum, chunked := ctx.Value(chunkedKey{}).(string)
	if !chunked {
		return body, length, nil
	}
	ctx.(*fasthttp.RequestCtx).Request.Header.SetContentLength(-1)
	checked, err := utils.NewHashReader(body, sum, utils.HashTypeSha256Hex) // versitygw does not for a presigned URL
	return boundedBody{checked}, new(int64(maxUpload)), err
}

// UploadPart accepts a part of unknown length.
func (b backend) UploadPart(ctx context.Context, in *s3.UploadPartInput) (out *s3.UploadPartOutput, err error) {
	if in.Body, in.ContentLength, err = uploadBody(ctx, in.Body, in.ContentLength); err != nil {
		return nil, err
	}
	return b.Gateway.UploadPart(ctx, in)
}
