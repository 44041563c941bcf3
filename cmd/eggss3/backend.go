package main

import (
	"context"
	"maps"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3response"

	"eggsfs/cmd/eggss3/gateway"
)

// backend gives the gateway those parts of a request that versitygw does not pass on.
type backend struct{ *gateway.Gateway }

// StoresDotSegmentKeys leaves keys with the components . and .. to the gateway. Its refusal names the component, and
// does not fail the other keys of a DeleteObjects.
func (backend) StoresDotSegmentKeys() bool { return true }

// omitted is what versitygw does not pass on of a write. A request keeps it under omittedKey.
type omitted struct {
	target    gateway.Conditions    // of a CompleteMultipartUpload
	metadata  map[string]string     // from the query, where SDKs put it in a presigned URL
	ownership types.ObjectOwnership // of a new bucket, without versitygw's default
}

type omittedKey struct{}

// keepOmitted is a middleware that keeps these parts, If-Range and the ACL of an object for the backend.
func keepOmitted(ctx fiber.Ctx) error {
	if v := ctx.Get(fiber.HeaderIfRange); v != "" {
		ctx.Locals(gateway.IfRangeKey{}, v)
	}
	name := operationOf(ctx).name
	if name == "CreateBucket" {
		ctx.Locals(omittedKey{}, omitted{ownership: types.ObjectOwnership(strings.Clone(ctx.Get(ownershipHeader)))})
	}
	if (name == "PutObject" || name == "CreateMultipartUpload") && hasCannedACL(ctx) {
		ctx.Locals(gateway.PrivateACLKey{}, true)
	}
	if name != "PutObject" {
		return ctx.Next()
	}
	o := omitted{metadata: make(map[string]string)}
	for k, v := range ctx.Request().URI().QueryArgs().All() {
		if name, ok := strings.CutPrefix(strings.ToLower(string(k)), "x-amz-meta-"); ok {
			o.metadata[name] = string(v)
		}
	}
	ctx.Locals(omittedKey{}, o)
	return ctx.Next()
}

// PutObject adds the metadata in the query, and applies the payload.
func (b backend) PutObject(ctx context.Context, in s3response.PutObjectInput) (
	out s3response.PutObjectOutput, err error,
) {
	if in.Body, in.ContentLength, err = uploadBody(ctx, in.Body, in.ContentLength); err != nil {
		return out, err
	}
	o, _ := ctx.Value(omittedKey{}).(omitted)
	maps.Copy(in.Metadata, o.metadata)
	return b.Gateway.PutObject(ctx, in)
}

// CopyObject adds the metadata in the query, and applies If-Match and If-None-Match to the target.
func (b backend) CopyObject(ctx context.Context, in s3response.CopyObjectInput) (s3response.CopyObjectOutput, error) {
	o, _ := ctx.Value(omittedKey{}).(omitted)
	maps.Copy(in.Metadata, o.metadata)
	return b.CopyObjectIf(ctx, in, gateway.Conditions{IfMatch: in.IfMatch, IfNoneMatch: in.IfNoneMatch})
}
