package main

import (
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3err"
)

// maxText is how many bytes a body may have that is no object, since it is read into memory as a whole. The longest
// one, which names 10,000 parts with their checksums, takes some 3 MB.
const maxText = 16 << 20

// limitText is a middleware that refuses longer ones, and those of unknown length.
var limitText = controllers.WrapMiddleware(func(ctx fiber.Ctx) error {
	length := ctx.Request().Header.ContentLength()
	switch {
	case isObject(ctx):
	case length == -1: // in chunks
		return s3err.GetAPIError(s3err.ErrMissingContentLength)
	case length > maxText:
		return s3err.GetMaxMessageLengthExceeded(maxText)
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
