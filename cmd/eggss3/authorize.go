package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// caller is the request that a call of the backend serves. A request keeps it under callerKey.
type caller struct {
	mu sync.Mutex // DeleteObjects is concurrent, and fasthttp parses headers lazily
	fiber.Ctx
	bucket, key string // of the path; empty for a copy, which has two objects
}

type callerKey struct{}

// onlyKey returns the key of a request that concerns a single file of a bucket, and otherwise "".
func onlyKey(ctx context.Context, bucket string) string {
	c, _ := ctx.Value(callerKey{}).(*caller)
	if c == nil || c.bucket != bucket || strings.HasSuffix(c.key, "/") {
		return ""
	}
	return c.key
}

// authorizeAction implements gateway.Gateway.Authorize. versitygw checks too few actions for an anonymous request,
// cannot tell a version from a delete marker, and checks a bypass only if it has seen a lock.
func (a *api) authorizeAction(ctx context.Context, bucket, key string, action auth.Action) error {
	c := ctx.Value(callerKey{}).(*caller)
	c.mu.Lock()
	defer c.mu.Unlock()
	if utils.ContextKeyPublicBucket.IsSet(c) {
		return a.authorizePublic(c, action, auth.PermissionWriteAcp, bucket, key)
	}
	return a.authorize(&routedRequest{c.Ctx, bucket, key, c.Request()}, action, auth.PermissionWriteAcp)
}

// authorize checks that the request's account may write or read, as the bucket's ACL or policy decides.
func (a *api) authorize(r *routedRequest, action auth.Action, permission auth.Permission) error {
	ctx := r.RequestCtx()
	account := accountOf(ctx)
	if utils.ContextKeyPublicBucket.IsSet(r) || account.Role == auth.RoleAdmin {
		return nil
	}
	acl, err := a.backend.bucketACL(ctx, r.bucket)
	if err != nil {
		return err
	}
	if grants(acl, account.Access, permission) {
		if _, err := a.backend.GetBucketPolicy(ctx, r.bucket); isNoPolicy(err) {
			return nil
		}
	}
	return auth.VerifyAccess(r, a.backend, auth.AccessOptions{
		Acl: auth.ACL{Owner: cmp.Or(acl.Owner, a.root.Access)}, AclPermission: permission, Acc: account,
		Bucket: r.bucket, Object: r.key, Actions: []auth.Action{action}, Iam: a.accounts,
	})
}

// authorizePublic checks that the bucket's policy allows an action to everyone, or else that its ACL does.
func (a *api) authorizePublic(ctx fiber.Ctx, action auth.Action, permission auth.Permission, bucket, key string) error {
	return auth.VerifyPublicAccess(ctx, a.backend, []auth.Action{action}, permission, bucket, key)
}

// isNoPolicy reports whether an error says that a bucket has no policy.
func isNoPolicy(err error) bool {
	return errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchBucketPolicy))
}

// hasPolicy reports whether a bucket has a policy. It returns an S3 error.
func (a *api) hasPolicy(ctx context.Context, bucket string) (bool, error) {
	_, err := a.backend.Gateway.GetBucketPolicy(ctx, bucket)
	if isNoPolicy(err) {
		return false, nil
	}
	return err == nil, err
}

// noGrant is a permission that no ACL grants, so that only the policy decides.
const noGrant auth.Permission = ""

// authorizeRead implements gateway.Gateway.AuthorizeRead.
func (a *api) authorizeRead(ctx context.Context, bucket, key, writer string) error {
	c := ctx.Value(callerKey{}).(*caller)
	c.mu.Lock()
	defer c.mu.Unlock()
	isPublic := utils.ContextKeyPublicBucket.IsSet(c)
	account := accountOf(ctx)
	isExempt := account.Role == auth.RoleAdmin || account.Access == writer
	if isExempt && !isPublic {
		return nil
	}
	acl, err := a.backend.bucketACL(ctx, bucket)
	actsAsUser := acl.Owner == "" && hasPerson(ctx)
	switch {
	case err != nil:
		return err
	case isPublic && operationOf(c).selector == "" && grants(acl, "", auth.PermissionRead):
		return a.authorizePublic(c, auth.GetObjectAction, noGrant, bucket, key)
	case isPublic: // no other grant lets an anonymous request read
		return nil
	case acl.Owner == account.Access, actsAsUser:
		return nil
	}
	if has, err := a.hasPolicy(ctx, bucket); has || err != nil { // for an account, a policy replaces the ACL
		return err
	}
	return s3err.GetAPIError(s3err.ErrAccessDenied)
}

// currentActions are the actions for the current object of requests that can name a version, by method and
// subresource, with the permission of an ACL that grants them.
var currentActions = map[[2]string]struct {
	action     auth.Action
	permission auth.Permission
}{
	{"GET", ""}:           {auth.GetObjectAction, auth.PermissionRead},
	{"HEAD", ""}:          {auth.GetObjectAction, auth.PermissionRead},
	{"DELETE", ""}:        {auth.DeleteObjectAction, auth.PermissionWrite},
	{"GET", "tagging"}:    {auth.GetObjectTaggingAction, noGrant},
	{"PUT", "tagging"}:    {auth.PutObjectTaggingAction, noGrant},
	{"DELETE", "tagging"}: {auth.DeleteObjectTaggingAction, noGrant},
}

// authorizeAnonymousVersion is a middleware for an unsigned request for a version in a bucket with a policy. It needs
// the action for the current object too, and only the policy can let it read. versitygw checks only the action for the
// version, and accepts the ACL for it.
func (a *api) authorizeAnonymousVersion(ctx fiber.Ctx) error {
	o := operationOf(ctx)
	current, ok := currentActions[[2]string{o.method, o.selector}]
	if !ok || o.of != oneObject || ctx.Query("versionId") == "" || !isAnonymous(ctx) {
		return nil
	}
	bucket, key := bucketAndKey(ctx, a.domain)
	if has, err := a.hasPolicy(ctx.RequestCtx(), bucket); !has {
		return err
	}
	err := a.authorizePublic(ctx, current.action, current.permission, bucket, key)
	if err == nil && current.action == auth.GetObjectAction {
		err = a.authorizePublic(ctx, auth.GetObjectVersionAction, noGrant, bucket, key)
	}
	return err
}

// isAnonymous reports whether versitygw will treat a request as unsigned.
func isAnonymous(ctx fiber.Ctx) bool {
	return !utils.IsPresignedURLAuth(ctx) && ctx.Get(fiber.HeaderAuthorization) == "" &&
		!utils.ContextKeyAuthenticated.IsSet(ctx)
}
