package main

import (
	"context"
	"encoding/xml"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
)

// Objects have no ACLs of their own. Each belongs to the owner of its bucket, as in S3 when ACLs are disabled.

type aclUser struct{ ID, DisplayName string }

// objectACL is the response of GetObjectAcl, with its only grant.
type objectACL struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccessControlPolicy"`
	Owner   aclUser
	Grantee struct {
		Namespace string `xml:"xmlns:xsi,attr"`
		Type      string `xml:"xsi:type,attr"`
		aclUser
	} `xml:"AccessControlList>Grant>Grantee"`
	Permission auth.Permission `xml:"AccessControlList>Grant>Permission"`
}

const ownershipHeader = "X-Amz-Object-Ownership"

// needsACLs reports whether a CreateBucket has an ACL, and does not say who owns the objects.
func needsACLs(ctx fiber.Ctx) bool {
	for name, value := range ctx.Request().Header.All() {
		if len(value) > 0 && matches(bucketACLHeaders, strings.ToLower(string(name))) {
			return ctx.Get(ownershipHeader) == ""
		}
	}
	return false
}

// createWithACL serves such a request, and enables ACLs in the bucket. versitygw does that only for the ACL private,
// and refuses the others.
func (a *api) createWithACL(r *routedRequest) error {
	name := metrics.ActionCreateBucket
	return controllers.ProcessHandlers(a.controller.CreateBucket, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(),
		middlewares.AuthorizePublicBucketAccess(
			a.backend, name, auth.CreateBucketAction, auth.PermissionWrite, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.VerifyChecksums(false, false, false),
		middlewares.ApplyBucketCORS(a.backend, middlewares.BucketFromPath, ""),
		func(fiber.Ctx) error {
			r.request.Header.Set(ownershipHeader, "BucketOwnerPreferred")
			return nil
		},
	)(r)
}

// findObject fails unless the object or version of a request exists.
func (b backend) findObject(ctx context.Context, bucket, key *string) error {
	version := string(ctx.(*fasthttp.RequestCtx).QueryArgs().Peek("versionId"))
	_, err := b.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: key, VersionId: &version})
	return err
}

// GetObjectAcl reports full control for the owner of the bucket.
func (b backend) GetObjectAcl(ctx context.Context, in *s3.GetObjectAclInput) (*s3.GetObjectAclOutput, error) {
	if err := b.findObject(ctx, in.Bucket, in.Key); err != nil {
		return nil, err
	}
	text, err := b.Gateway.GetBucketAcl(ctx, &s3.GetBucketAclInput{Bucket: in.Bucket})
	if err != nil {
		return nil, err
	}
	acl, err := auth.ParseACL(text)
	if err != nil {
		return nil, err
	}
	policy := objectACL{Owner: aclUser{acl.Owner, acl.Owner}, Permission: auth.PermissionFullControl}
	policy.Grantee.aclUser, policy.Grantee.Type = policy.Owner, "CanonicalUser"
	policy.Grantee.Namespace = "http://www.w3.org/2001/XMLSchema-instance"
	amend(ctx, replaceWith(policy)) // versitygw would send the SDK's type, whose XML is not S3's
	return &s3.GetObjectAclOutput{}, nil
}

// PutObjectAcl accepts the canned ACLs that every object has already.
func (b backend) PutObjectAcl(ctx context.Context, in *s3.PutObjectAclInput) error {
	grants := *in.GrantFullControl + *in.GrantRead + *in.GrantReadACP + *in.GrantWrite + *in.GrantWriteACP
	if grants != "" || !isNeutral("x-amz-acl", string(in.ACL)) {
		return notImplemented("ACLs of objects. The bucket's ACL or policy decides who has access")
	}
	return b.findObject(ctx, in.Bucket, in.Key)
}
