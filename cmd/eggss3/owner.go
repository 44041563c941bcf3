package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/auth"
)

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

// GetBucketAcl admits a request: versitygw calls it after it has verified the signature. It hides the grants from a
// signed one, for which aclsAsPolicies applies them. It also corrects the XML of the ACL.
func (b backend) GetBucketAcl(ctx context.Context, in *s3.GetBucketAclInput) ([]byte, error) {
	text, err := b.Gateway.GetBucketAcl(ctx, in)
	if err == nil {
		err = b.admit(ctx, *in.Bucket, text)
	}
	if err != nil {
		return nil, err
	}
	acl, err := auth.ParseACL(text)
	if err != nil {
		return nil, err
	}
	if o, _ := ctx.Value(operationKey{}).(*operation); o != nil && o.key() == "GET bucket acl" {
		amend(ctx, replaceWith(documentOf(acl)))
	}
	if accountOf(ctx).Access == "" {
		return text, nil
	}
	return json.Marshal(auth.ACL{Owner: acl.Owner})
}

// GetBucketPolicy adds a statement when the policy is evaluated for a person in a bucket without an owner.
func (b backend) GetBucketPolicy(ctx context.Context, bucket string) ([]byte, error) {
	if managesPolicy(ctx) {
		return b.Gateway.GetBucketPolicy(ctx, bucket)
	}
	access := accountOf(ctx).Access
	text, err := b.PolicyFor(ctx, bucket, access, onlyKey(ctx, bucket))
	unreadable := err != nil && !isNoPolicy(err)
	if access == "" || !hasPerson(ctx) || unreadable {
		return text, err
	}
	acl, failed := b.bucketACL(ctx, bucket)
	if failed == nil && acl.Owner == "" {
		return withStatement(text, bucket, access, ownerlessActions)
	}
	return text, cmp.Or(failed, err)
}

// withStatement returns a policy, which may be nil, with a statement that allows actions to an account.
func withStatement(text []byte, bucket, access string, actions []auth.Action) ([]byte, error) {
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
