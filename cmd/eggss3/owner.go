package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// versitygw lets only the policy decide if a bucket has one, so any policy would lock out the owner. In S3 the owner
// may do all that the policy does not deny, and can always read, replace and delete the policy.

// isOwner reports whether the account of a request owns the bucket that has this ACL.
func isOwner(ctx context.Context, acl []byte) bool {
	parsed, err := auth.ParseACL(acl)
	return err == nil && parsed.Owner != "" && parsed.Owner == accountOf(ctx).Access
}

// managesPolicy reports whether a request reads or changes a bucket's policy.
func managesPolicy(ctx context.Context) bool {
	o, _ := ctx.Value(operationKey{}).(*operation)
	return o != nil && o.of == oneBucket && o.selector == "policy"
}

// GetBucketAcl exempts the owner's requests for the policy from authorization. versitygw calls it after it has
// verified the signature. It also corrects the XML of the ACL.
func (b backend) GetBucketAcl(ctx context.Context, in *s3.GetBucketAclInput) ([]byte, error) {
	acl, err := b.Gateway.GetBucketAcl(ctx, in)
	if err == nil {
		err = b.admit(ctx, *in.Bucket, acl)
	}
	if request, ok := ctx.(*fasthttp.RequestCtx); ok && err == nil && managesPolicy(ctx) && isOwner(ctx, acl) {
		request.SetUserValue(string(utils.ContextKeyIsRoot), true)
	}
	if o, _ := ctx.Value(operationKey{}).(*operation); o != nil && o.of == oneBucket && o.selector == "acl" &&
		o.method == fasthttp.MethodGet {
		parsed, _ := auth.ParseACL(acl) // versitygw reports the error
		amend(ctx, replaceWith(documentOf(parsed)))
	}
	return acl, err
}

// GetBucketPolicy adds a statement when the policy is evaluated for the owner, or for a person in a bucket without one.
// Without a policy, versitygw would not let the owner bypass governance mode.
func (b backend) GetBucketPolicy(ctx context.Context, bucket string) ([]byte, error) {
	if managesPolicy(ctx) {
		return b.Gateway.GetBucketPolicy(ctx, bucket)
	}
	text, err := b.PolicyFor(ctx, bucket, accountOf(ctx).Access, onlyKey(ctx, bucket))
	none := errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchBucketPolicy))
	if err != nil && !(none && (bypasses(ctx) || hasPerson(ctx))) {
		return text, err
	}
	acl, failed := b.bucketACL(ctx, bucket)
	switch access := accountOf(ctx).Access; {
	case failed != nil || access == "":
	case acl.Owner == access && (!none || bypasses(ctx)):
		return withStatement(text, bucket, access, []string{"s3:*"})
	case acl.Owner == "" && hasPerson(ctx):
		return withStatement(text, bucket, access, ownerlessActions)
	}
	return text, cmp.Or(failed, err)
}

// withStatement returns a policy, which may be nil, with a statement that allows actions to an account.
func withStatement(text []byte, bucket, access string, actions []string) ([]byte, error) {
	var policy struct {
		Version   json.RawMessage `json:",omitempty"`
		Statement []json.RawMessage
	}
	if err := json.Unmarshal(text, &policy); err != nil && text != nil {
		return nil, fmt.Errorf("decode the policy of bucket %s: %w", bucket, err)
	}
	allow, err := json.Marshal(map[string]any{
		"Effect": "Allow", "Action": actions, "Principal": access,
		"Resource": []string{auth.ResourceArnPrefix + bucket, auth.ResourceArnPrefix + bucket + "/*"},
	})
	if err != nil {
		return nil, fmt.Errorf("encode a statement for bucket %s: %w", bucket, err)
	}
	policy.Statement = append(policy.Statement, allow)
	return json.Marshal(policy)
}
