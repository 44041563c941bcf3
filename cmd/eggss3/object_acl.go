package main

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
)

// Objects have no grants of their own. Each belongs to the owner of its bucket, as in S3 when ACLs are disabled. The
// grants of the bucket's ACL read only the objects that their grantee has stored.

// hasCannedACL reports whether a write has a canned ACL, in a header or in a presigned URL. refuseUnsupported accepts
// only private ones.
func hasCannedACL(ctx fiber.Ctx) bool {
	for name := range ctx.Request().URI().QueryArgs().All() {
		if strings.EqualFold(string(name), "x-amz-acl") {
			return true
		}
	}
	return ctx.Get("X-Amz-Acl") != ""
}

// versionOf returns the version id in the query of a request.
func versionOf(ctx context.Context) string {
	return string(ctx.(*fasthttp.RequestCtx).QueryArgs().Peek("versionId"))
}

// GetObjectAcl reports full control for the owner of the bucket.
func (b backend) GetObjectAcl(ctx context.Context, in *s3.GetObjectAclInput) (*s3.GetObjectAclOutput, error) {
	err := b.CheckReadable(ctx, &s3.HeadObjectInput{Bucket: in.Bucket, Key: in.Key, VersionId: new(versionOf(ctx))})
	if err != nil {
		return nil, sendHeaders(ctx, err)
	}
	acl, err := b.bucketACL(ctx, *in.Bucket)
	if err != nil {
		return nil, err
	}
	acl.Grantees = []auth.Grantee{
		{Permission: auth.PermissionFullControl, Access: acl.Owner, Type: types.TypeCanonicalUser},
	}
	amend(ctx, replaceWith(documentOf(acl))) // versitygw would send the SDK's type, whose XML is not S3's
	return &s3.GetObjectAclOutput{}, nil
}

// PutObjectAcl accepts the private canned ACLs.
func (b backend) PutObjectAcl(ctx context.Context, in *s3.PutObjectAclInput) error {
	grants := *in.GrantFullControl + *in.GrantRead + *in.GrantReadACP + *in.GrantWrite + *in.GrantWriteACP
	if grants != "" || !isNeutral("x-amz-acl", string(in.ACL)) {
		return notImplemented("grants on objects. Use a bucket policy")
	}
	return b.MakePrivate(ctx, *in.Bucket, *in.Key, versionOf(ctx))
}
