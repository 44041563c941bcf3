package main

import (
	"net/http"
	"time"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"

	"eggsfs/cmd/eggss3/gateway"
)

const copySourceHeader = "X-Amz-Copy-Source"

// isCopy reports whether a request is a CopyObject or an UploadPartCopy.
func isCopy(ctx fiber.Ctx) bool {
	o, query := operationOf(ctx), ctx.Request().URI().QueryArgs()
	isPart := o.name == "UploadPart" && query.Has("uploadId") && query.Has("partNumber")
	return (o.name == "PutObject" || isPart) && ctx.Get(copySourceHeader) != ""
}

// copy serves CopyObject and UploadPartCopy. It replaces versitygw's authorization, which does not give the condition
// s3:VersionId the version of the source.
func (a *api) copy(r *routedRequest) error {
	serve, name := a.controller.UploadPartCopy, metrics.ActionUploadPartCopy
	actions := []auth.Action{auth.PutObjectAction}
	if operationOf(r).name == "PutObject" {
		serve, name = a.controller.CopyObject, metrics.ActionCopyObject
		if r.Get("X-Amz-Tagging") != "" { // the gateway itself authorizes object locks
			actions = append(actions, auth.PutObjectTaggingAction)
		}
	}
	return controllers.ProcessHandlers(serve, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(
			a.backend, name, auth.PutObjectAction, auth.PermissionWrite, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(middlewares.NoRequestBody),
		middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error { return a.authorizeCopy(r, actions) },
		rewriteSourceTimes,
	)(r)
}

// authorizeCopy checks the actions on the target, and the read of the source.
func (a *api) authorizeCopy(r *routedRequest, actions []auth.Action) error {
	header := r.Get(copySourceHeader)
	if err := utils.ValidateCopySource(header, a.backend); err != nil {
		return err
	}
	for _, action := range actions {
		if err := a.authorize(r, action, auth.PermissionWrite); err != nil {
			return err
		}
	}
	if err := a.authorizeSource(r, header); err != nil {
		return err
	}
	utils.ContextKeyIsRoot.Set(r, true) // versitygw then skips its own check
	return nil
}

// authorizeSource checks the source that a header names as a GetObject of the same version is checked.
func (a *api) authorizeSource(r *routedRequest, header string) error {
	account := utils.ContextKeyAccount.Get(r).(auth.Account)
	if account.Role == auth.RoleAdmin {
		return nil
	}
	source, err := gateway.ParseCopySource(header)
	if err != nil {
		return err
	}
	action := auth.GetObjectAction
	if source.Version != "" {
		action = auth.GetObjectVersionAction
	}
	request := &routedRequest{sourceRequest{r, source.Version}, source.Bucket, source.Key, r.request}
	return a.authorize(request, action, auth.PermissionRead)
}

// parseSourceTime parses the time of a condition on the source.
func parseSourceTime(value string) (time.Time, bool) {
	t, err := time.Parse(time.RFC1123, value)
	if err != nil {
		t, err = time.Parse(time.RFC3339, value)
	}
	return t, err == nil
}

// rewriteSourceTimes gives these times HTTP's format. versitygw would ignore others, and those before 1970.
func rewriteSourceTimes(ctx fiber.Ctx) error {
	for _, name := range []string{copySourceHeader + "-If-Modified-Since", copySourceHeader + "-If-Unmodified-Since"} {
		if t, ok := parseSourceTime(ctx.Get(name)); ok {
			ctx.Request().Header.Set(name, time.Unix(max(t.Unix(), 0), 0).UTC().Format(http.TimeFormat))
		}
	}
	return nil
}

// sourceRequest is a copy as the policy of its source sees it: the condition s3:VersionId is about the source.
type sourceRequest struct {
	fiber.Ctx
	version string
}

func (r sourceRequest) Query(name string, fallback ...string) string {
	if name == "versionId" {
		return r.version
	}
	return r.Ctx.Query(name, fallback...)
}
