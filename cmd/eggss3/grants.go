package main

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
)

// For an account, a policy takes the place of the ACL, whereas versitygw adds up both. It also lets a grant allow so
// little that a grantee of WRITE could not abort its own upload. So versitygw sees no grants in a signed request, and
// gets those of a bucket without a policy as a policy.

// objectReads are the actions that read an object. authorizeRead limits a grantee to the objects that it has stored.
var objectReads = []auth.Action{
	auth.GetObjectAction, auth.GetObjectVersionAction, auth.GetObjectAttributesAction,
	auth.GetObjectVersionAttributesAction, auth.GetObjectTaggingAction, auth.GetObjectVersionTaggingAction,
	auth.GetObjectLegalHoldAction, auth.GetObjectRetentionAction,
}

// grantedActions are the actions that the permissions of an ACL allow to an account. Those that lock or destroy a
// version also need WRITE_ACP, which authorizeAction checks.
var grantedActions = map[auth.Permission][]auth.Action{
	auth.PermissionRead: append([]auth.Action{
		auth.ListBucketAction, auth.ListBucketVersionsAction, auth.ListBucketMultipartUploadsAction,
		auth.ListMultipartUploadPartsAction,
		auth.GetBucketLocationAction, auth.GetBucketVersioningAction, auth.GetBucketObjectLockConfigurationAction,
		auth.GetBucketTaggingAction, auth.GetBucketCorsAction, auth.GetBucketOwnershipControlsAction,
		auth.GetBucketWebsiteAction,
	}, objectReads...),
	auth.PermissionWrite: append([]auth.Action{
		auth.PutObjectAction, auth.AbortMultipartUploadAction, auth.DeleteObjectAction, auth.DeleteObjectVersionAction,
		auth.PutObjectAclAction, auth.PutObjectTaggingAction, auth.PutObjectVersionTaggingAction,
		auth.DeleteObjectTaggingAction, auth.DeleteObjectVersionTaggingAction, auth.PutObjectLegalHoldAction,
		auth.PutObjectRetentionAction, auth.PutBucketObjectLockConfigurationAction,
		auth.PutBucketPolicyAction, // for which putPolicy requires WRITE_ACP too
	}, objectReads...),
	auth.PermissionReadAcp:  {auth.GetBucketAclAction, auth.GetObjectAclAction},
	auth.PermissionWriteAcp: {auth.PutBucketAclAction},
}

// grants reports whether an ACL gives an account a permission.
func grants(acl auth.ACL, access string, permission auth.Permission) bool {
	return slices.ContainsFunc(acl.Grantees, func(g auth.Grantee) bool {
		if g.Type == types.TypeGroup {
			return g.Access == allUsersID && g.Permission == permission
		}
		return g.Access == access && (g.Permission == permission || g.Permission == auth.PermissionFullControl)
	})
}

// aclsAsPolicies is the backend by which versitygw's controllers decide.
type aclsAsPolicies struct{ emptyPrefixes }

// GetBucketPolicy returns the grants to the request's account in place of a missing policy.
func (b aclsAsPolicies) GetBucketPolicy(ctx context.Context, bucket string) ([]byte, error) {
	text, none := b.emptyPrefixes.GetBucketPolicy(ctx, bucket)
	account := accountOf(ctx)
	if !isNoPolicy(none) || account.Access == "" || account.Role == auth.RoleAdmin || showsPolicy(ctx) {
		return text, none
	}
	acl, err := b.bucketACL(ctx, bucket)
	if err != nil {
		return nil, err
	}
	if acl.Owner == account.Access {
		return nil, none
	}
	var actions []auth.Action
	for permission, allowed := range grantedActions {
		if grants(acl, account.Access, permission) {
			actions = append(actions, allowed...)
		}
	}
	if actions == nil {
		return nil, none
	}
	return withStatement(nil, bucket, account.Access, actions)
}

// showsPolicy reports whether the response to a request is made from the bucket's policy.
func showsPolicy(ctx context.Context) bool {
	o, _ := ctx.Value(operationKey{}).(*operation)
	return o != nil && (o.key() == "GET bucket policy" || o.key() == "GET bucket policyStatus")
}
