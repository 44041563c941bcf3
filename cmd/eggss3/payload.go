package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// maxUpload is the size of the largest body of a put or a part, in bytes, as in S3.
const maxUpload = 5 << 30

// payload describes a body whose SHA-256 the backend has to check. A request keeps it under payloadKey.
type payload struct {
	sum     string // in hexadecimal
	chunked bool   // it has Transfer-Encoding: chunked, and no length
}

type payloadKey struct{}

// keepPayload is a middleware for a put or a part that names the SHA-256 of its body. versitygw does not check that for
// a presigned URL, and refuses a body without a length. Such a body is safe only with its hash: fasthttp does not tell
// the last chunk from a connection that is closed between two chunks.
func keepPayload(ctx fiber.Ctx) error {
	name := operationOf(ctx).name
	if name != "PutObject" && name != "UploadPart" || ctx.Get("X-Amz-Copy-Source") != "" {
		return ctx.Next()
	}
	sum, err := hex.DecodeString(ctx.Get("X-Amz-Content-Sha256"))
	if err != nil || len(sum) != sha256.Size {
		return ctx.Next()
	}
	h := &ctx.Request().Header
	chunked := h.ContentLength() == -1 && ctx.Get("X-Amz-Decoded-Content-Length") == ""
	if chunked || ctx.Request().URI().QueryArgs().Has("X-Amz-Signature") {
		ctx.Locals(payloadKey{}, payload{hex.EncodeToString(sum), chunked})
	}
	if chunked {
		h.Set(fiber.HeaderContentLength, "0") // the body reads as empty until this is undone
		defer h.SetContentLength(-1)
	}
	return ctx.Next()
}

// boundedBody is a body of unknown length.
type boundedBody struct{ io.Reader }

// Length tells the gateway that the request's length is only a limit.
func (boundedBody) Length() int64 { return maxUpload }

// uploadBody returns the body and the length of a put or a part. They change if it has a payload.
func uploadBody(ctx context.Context, body io.Reader, length *int64) (io.Reader, *int64, error) {
	request := &ctx.(*fasthttp.RequestCtx).Request
	switch body.(type) {
	case *utils.ContentLengthRangeReader: // of a form, whose length includes the fields after the file
		return boundedBody{body}, length, nil
	case *utils.ContentLengthReader:
		// The gateway checks the length itself, and takes the MD5 from the reader below if that verifies Content-MD5.
		if inner, ok := ctx.Value(string(utils.ContextKeyBodyReader)).(io.Reader); ok {
			body = inner
		}
	}
	// versitygw ignores this header unless it decodes chunks, which it does not for a presigned URL. The chunks would
	// be stored with their framing.
	if text := request.Header.Peek("X-Amz-Decoded-Content-Length"); len(text) > 0 {
		decoded, err := strconv.ParseUint(string(text), 10, 63)
		if err != nil {
			return nil, nil, s3err.GetAPIError(s3err.ErrInvalidRequest)
		}
		length = new(int64(decoded))
	}
	p, ok := ctx.Value(payloadKey{}).(payload)
	if !ok {
		return body, length, nil
	}
	checked, err := utils.NewHashReader(body, p.sum, utils.HashTypeSha256Hex)
	if !p.chunked {
		return checked, length, err
	}
	request.Header.SetContentLength(-1)
	return boundedBody{checked}, new(int64(maxUpload)), err
}

// UploadPart applies the payload.
func (b backend) UploadPart(ctx context.Context, in *s3.UploadPartInput) (out *s3.UploadPartOutput, err error) {
	if in.Body, in.ContentLength, err = uploadBody(ctx, in.Body, in.ContentLength); err != nil {
		return nil, err
	}
	return b.Gateway.UploadPart(ctx, in)
}
