package main

import (
	"context"
	"regexp"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"

	"eggsfs/cmd/eggss3/gateway"
)

// maxPolicy is the size of the largest new bucket policy, in bytes, as in S3.
const maxPolicy = 20 << 10

// anyAction matches the action "*" of a policy, which versitygw knows only as "s3:*".
var anyAction = regexp.MustCompile(`("Action"\s*:\s*\[?\s*")\*"`)

// putPolicy serves PutBucketPolicy. An ACL's WRITE is not enough, since a policy can grant all rights.
func (a *api) putPolicy(r *routedRequest) error {
	name, action := metrics.ActionPutBucketPolicy, auth.PutBucketPolicyAction
	return controllers.ProcessHandlers(a.controller.PutBucketPolicy, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(a.backend, name, action, auth.PermissionWriteAcp, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(middlewares.PutBucketPolicyBodyLimit),
		middlewares.VerifyChecksums(false, false, false),
		middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error { return a.authorize(r, action, auth.PermissionWriteAcp) },
		func(fiber.Ctx) error {
			if size := len(r.BodyRaw()); size > maxPolicy {
				return malformedPolicy("The policy has %d bytes, and may have at most %d.", size, maxPolicy)
			}
			r.request.SetBody(anyAction.ReplaceAll(r.BodyRaw(), []byte(`${1}s3:*"`)))
			return checkPolicyElements(r.request.Body())
		},
	)(r)
}

// PutBucketPolicy refuses a policy that versitygw has found valid, but would not apply as it is written. A Deny with a
// condition on aws:username would deny nothing.
func (b backend) PutBucketPolicy(ctx context.Context, bucket string, policy []byte) error {
	if what := gateway.UnsupportedInPolicy(policy); what != "" {
		return malformedPolicy("This gateway does not support %s in the policy of bucket %s. "+
			"Name accounts in Principal, with a statement for each.", what, bucket)
	}
	return b.Gateway.PutBucketPolicy(ctx, bucket, policy)
}
