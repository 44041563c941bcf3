package main

import (
	"context"
	"encoding/xml"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

const ownershipHeader = "X-Amz-Object-Ownership"

// legacyRegion is the only region in which S3 lets the owner of a bucket create it again.
const legacyRegion = "us-east-1"

// hasBucketACL reports whether a CreateBucket has an ACL.
func hasBucketACL(ctx fiber.Ctx) bool {
	for name, value := range ctx.Request().Header.All() {
		if len(value) > 0 && matches(bucketACLHeaders, strings.ToLower(string(name))) {
			return true
		}
	}
	return false
}

// createBucket serves CreateBucket.
func (a *api) createBucket(r *routedRequest) error {
	name := metrics.ActionCreateBucket
	return controllers.ProcessHandlers(a.aclController.CreateBucket, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(
			a.backend, name, auth.CreateBucketAction, auth.PermissionWrite, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(middlewares.CreateBucketBodyLimit),
		middlewares.VerifyChecksums(false, false, false),
		enableACLs, allowNoLocation,
	)(r)
}

// enableACLs enables ACLs in a bucket that is created with one, unless the request says who owns the objects. versitygw
// does that only for the ACL private, and refuses the others.
func enableACLs(ctx fiber.Ctx) error {
	if hasBucketACL(ctx) && ctx.Get(ownershipHeader) == "" {
		ctx.Request().Header.Set(ownershipHeader, "BucketOwnerPreferred")
	}
	return nil
}

// allowNoLocation accepts a request without a location, as rclone sends it. It follows the check of the signature,
// which has named the region.
func allowNoLocation(ctx fiber.Ctx) error {
	var in struct{ LocationConstraint *string }
	_ = xml.Unmarshal(ctx.BodyRaw(), &in) // the body may be empty, and the controller refuses a malformed one
	if in.LocationConstraint == nil {
		utils.ContextKeyAnyRegion.Set(ctx, true)
	}
	return nil
}

// CreateBucket resolves the grantees. In legacyRegion it also succeeds for the owner of an existing bucket, if that
// has the requested settings. S3 would reset a different ACL instead. Here that would revoke the grants,
// and rclone creates the bucket before it uploads.
func (b backend) CreateBucket(ctx context.Context, in *s3.CreateBucketInput, acl []byte) error {
	acl, err := resolveGrants(acl, true)
	if err != nil {
		return err
	}
	err = b.createBucket(ctx, in, acl)
	if errors.Is(err, s3err.GetAPIError(s3err.ErrBucketAlreadyOwnedByYou)) &&
		ctx.Value(string(utils.ContextKeyRegion)) == legacyRegion && b.hasSettings(ctx, in, acl) {
		return nil
	}
	return err
}

// hasSettings reports whether a bucket is known to have the settings that a CreateBucket asks for.
func (b backend) hasSettings(ctx context.Context, in *s3.CreateBucketInput, acl []byte) bool {
	wanted, invalid := auth.ParseACL(acl)
	if has, err := b.bucketACL(ctx, *in.Bucket); err != nil || invalid != nil ||
		!slices.Equal(has.Grantees, wanted.Grantees) {
		return false
	}
	if o, _ := ctx.Value(omittedKey{}).(omitted); o.ownership != "" {
		if has, err := b.GetBucketOwnershipControls(ctx, *in.Bucket); err != nil || has != o.ownership {
			return false
		}
	}
	if *in.ObjectLockEnabledForBucket {
		if _, err := b.ObjectLocks().Configuration(ctx, *in.Bucket); err != nil {
			return false
		}
	}
	tags, _ := b.GetBucketTagging(ctx, *in.Bucket) // it fails if there are none
	return !slices.ContainsFunc(in.CreateBucketConfiguration.Tags, func(t types.Tag) bool {
		value, ok := tags[*t.Key]
		return !ok || t.Value != nil && value != *t.Value
	})
}
