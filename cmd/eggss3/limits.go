package main

import (
	"bytes"
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// maxText is how many bytes a body may have that is no object, since it is read into memory as a whole. The longest
// one, which names 10,000 parts with their checksums, takes some 3 MB.
const maxText = 16 << 20

// shortText is how many bytes of such a body are read before its signature is checked. A request that is valid without
// a body, such as CreateBucket, never has more.
const shortText = 32 << 10

// limitText is a middleware that refuses longer ones, those of unknown length, and short ones that are truncated.
var limitText = controllers.WrapMiddleware(func(ctx fiber.Ctx) error {
	length := ctx.Request().Header.ContentLength()
	switch {
	case isObject(ctx):
	case length == -1: // in chunks
		return s3err.GetAPIError(s3err.ErrMissingContentLength)
	case length > maxText:
		return s3err.GetMaxMessageLengthExceeded(maxText)
	case length > 0 && length <= shortText && len(ctx.Request().Body()) != length:
		ctx.Response().SetConnectionClose()
		return s3err.GetAPIError(s3err.ErrIncompleteBody)
	}
	return nil
}, nil, nil)

// isObject reports whether the body of a request is an object or a part of one, which is streamed.
func isObject(ctx fiber.Ctx) bool {
	switch operationOf(ctx).name {
	case "PutObject", "UploadPart":
		return true
	case "PostObject":
		return strings.HasPrefix(string(ctx.Request().Header.ContentType()), fiber.MIMEMultipartForm)
	}
	return false
}

// rewindText is a middleware that lets versitygw read a body that an earlier one has read into memory. versitygw
// verifies the SHA-256 as it reads, and its readers would still refer to the stream, which fasthttp has released.
func rewindText(ctx fiber.Ctx) error {
	if r := ctx.Request(); !r.IsBodyStream() {
		utils.ContextKeyBodyStream.Delete(ctx)
		utils.ContextKeyBodyReader.Set(ctx, bytes.NewReader(r.Body()))
	}
	return ctx.Next()
}
