package main

import (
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

// authorizeAction implements gateway.Gateway.Authorize. versitygw checks one fixed action for an anonymous request,
// takes an ACL's WRITE for control of object locks, and checks a bypass only if it has seen a lock.
func (a *api) authorizeAction(ctx context.Context, bucket, key string, action auth.Action) error {
	c := ctx.Value(callerKey{}).(*caller)
	c.mu.Lock()
	defer c.mu.Unlock()
	if utils.ContextKeyPublicBucket.IsSet(c) {
		return auth.VerifyPublicAccess(c, a.backend, action, auth.PermissionWriteAcp, bucket, key)
	}
	return a.authorize(&routedRequest{c.Ctx, bucket, key, c.Request()}, action, auth.PermissionWriteAcp)
}

// authorize checks that the request's account may write or read, as the bucket's ACL or policy decides.
func (a *api) authorize(r *routedRequest, action auth.Action, permission auth.Permission) error {
	return auth.VerifyAccess(r, a.backend, auth.AccessOptions{
		Acl: utils.ContextKeyParsedAcl.Get(r).(auth.ACL), AclPermission: permission,
		Acc: utils.ContextKeyAccount.Get(r).(auth.Account), Bucket: r.bucket, Object: r.key,
		Actions: []auth.Action{action}, IsPublicRequest: utils.ContextKeyPublicBucket.IsSet(r), Iam: a.accounts,
	})
}

// hasPolicy reports whether a bucket has a policy. It returns an S3 error.
func (a *api) hasPolicy(ctx context.Context, bucket string) (bool, error) {
	_, err := a.backend.Gateway.GetBucketPolicy(ctx, bucket)
	if errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchBucketPolicy)) {
		return false, nil
	}
	return err == nil, err
}

// noGrant is a permission that no ACL grants, so that only the policy decides.
const noGrant auth.Permission = ""

// authorizePrivate implements gateway.Gateway.AuthorizePrivate.
func (a *api) authorizePrivate(ctx context.Context, bucket, key, writer string) error {
	c := ctx.Value(callerKey{}).(*caller)
	c.mu.Lock()
	defer c.mu.Unlock()
	if utils.ContextKeyPublicBucket.IsSet(c) {
		switch operationOf(c).selector {
		case "":
			return auth.VerifyPublicAccess(c, a.backend, auth.GetObjectAction, noGrant, bucket, key)
		case "attributes":
			return auth.VerifyPublicAccess(c, a.backend, auth.GetObjectAttributesAction, noGrant, bucket, key)
		}
		return nil // no ACL grants other reads to an anonymous request
	}
	account := utils.ContextKeyAccount.Get(c).(auth.Account)
	if account.Role == auth.RoleAdmin || account.Access == writer {
		return nil
	}
	if has, err := a.hasPolicy(ctx, bucket); has || err != nil { // for an account, a policy replaces the ACL
		return err
	}
	acl, err := a.backend.bucketACL(ctx, bucket)
	if needsNoGrant := acl.Owner == "" && hasPerson(ctx); err == nil && !needsNoGrant && acl.Owner != account.Access {
		err = s3err.GetAPIError(s3err.ErrAccessDenied)
	}
	return err
}

// versionActions are the actions of requests that name a version, by method and subresource. The gateway itself
// authorizes the deletion of a version.
var versionActions = map[[2]string]auth.Action{
	{"GET", ""}:           auth.GetObjectVersionAction,
	{"HEAD", ""}:          auth.GetObjectVersionAction,
	{"GET", "attributes"}: auth.GetObjectVersionAttributesAction,
	{"GET", "tagging"}:    auth.GetObjectVersionTaggingAction,
	{"PUT", "tagging"}:    auth.PutObjectVersionTaggingAction,
	{"DELETE", "tagging"}: auth.DeleteObjectVersionTaggingAction,
}

// authorizeAnonymousVersion is a middleware that checks an unsigned request for a version against the bucket's policy.
// versitygw checks only the action for the current object.
func (a *api) authorizeAnonymousVersion(ctx fiber.Ctx) error {
	o := operationOf(ctx)
	action, ok := versionActions[[2]string{o.method, o.selector}]
	if !ok || o.of != oneObject || ctx.Query("versionId") == "" || !isAnonymous(ctx) {
		return nil
	}
	bucket, key := bucketAndKey(ctx, a.domain)
	if has, err := a.hasPolicy(ctx.RequestCtx(), bucket); !has {
		return err
	}
	return auth.VerifyPublicAccess(ctx, a.backend, action, noGrant, bucket, key)
}

// isAnonymous reports whether versitygw will treat a request as unsigned.
func isAnonymous(ctx fiber.Ctx) bool {
	return !utils.IsPresignedURLAuth(ctx) && ctx.Get(fiber.HeaderAuthorization) == "" &&
		!utils.ContextKeyAuthenticated.IsSet(ctx)
}
