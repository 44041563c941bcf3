package main

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3response"

	"eggsfs/cmd/eggss3/gateway"
)

// hasConditions reports whether a write has a condition on its target.
func hasConditions(ctx fiber.Ctx) bool {
	return ctx.Get(fiber.HeaderIfMatch) != "" || ctx.Get(fiber.HeaderIfNoneMatch) != ""
}

// completeIf serves such a CompleteMultipartUpload. It hides the conditions from versitygw, which refuses If-Match
// with *, If-None-Match with an ETag, and both together.
func (a *api) completeIf(r *routedRequest) error {
	name := metrics.ActionCompleteMultipartUpload
	return controllers.ProcessHandlers(a.controller.CompleteMultipartUpload, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(
			a.backend, name, auth.PutObjectAction, auth.PermissionWrite, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(middlewares.CompleteMultipartUploadBodyLimit),
		middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error {
			var target gateway.Conditions
			target.IfMatch, target.IfNoneMatch = utils.ParsePreconditionMatchHeaders(r)
			for _, etag := range []*string{target.IfMatch, target.IfNoneMatch} {
				if etag != nil {
					*etag = strings.Clone(*etag) // fasthttp reuses the memory of a deleted header
				}
			}
			r.Locals(omittedKey{}, omitted{target: target})
			r.request.Header.Del(fiber.HeaderIfMatch)
			r.request.Header.Del(fiber.HeaderIfNoneMatch)
			return nil
		},
	)(r)
}

// CompleteMultipartUpload applies the hidden conditions.
func (b backend) CompleteMultipartUpload(ctx context.Context, in *s3.CompleteMultipartUploadInput) (
	s3response.CompleteMultipartUploadResult, string, error,
) {
	if o, ok := ctx.Value(omittedKey{}).(omitted); ok {
		in.IfMatch, in.IfNoneMatch = o.target.IfMatch, o.target.IfNoneMatch
	}
	return b.Gateway.CompleteMultipartUpload(ctx, in)
}
