package main

import (
	"context"
	"sync"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3api/utils"
)

// caller is the request that a call of the backend serves. A request keeps it under callerKey.
type caller struct {
	mu sync.Mutex // DeleteObjects is concurrent, and fasthttp parses headers lazily
	fiber.Ctx
}

type callerKey struct{}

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
