package main

import (
	"net/http"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"

	"eggsfs/cmd/eggss3/lifecycle"
)

// lifecycle serves GET, PUT and DELETE of a bucket's lifecycle configuration.
func (a *api) lifecycle(r *routedRequest) error {
	name, action := metrics.ActionPutBucketLifecycleConfiguration, auth.PutLifecycleConfigurationAction
	permission := auth.PermissionWriteAcp // rules outlast the right to write objects
	if r.Method() == http.MethodGet {
		name, action = metrics.ActionGetBucketLifecycleConfiguration, auth.GetLifecycleConfigurationAction
		permission = auth.PermissionReadAcp
	}
	return controllers.ProcessHandlers(
		func(fiber.Ctx) (*controllers.Response, error) { return a.serveLifecycle(r) }, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(),
		middlewares.AuthorizePublicBucketAccess(a.backend, name, action, permission, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.VerifyChecksums(false, r.Method() == http.MethodPut, false),
		middlewares.ApplyBucketCORS(a.backend, middlewares.BucketFromPath, ""), middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error { return a.authorize(r, action, permission) },
	)(r)
}

func (a *api) serveLifecycle(r *routedRequest) (*controllers.Response, error) {
	ctx, store := r.RequestCtx(), a.backend.Lifecycles()
	response := &controllers.Response{MetaOpts: &controllers.MetaOptions{}}
	switch r.Method() {
	case http.MethodGet:
		text, err := store.Get(ctx, r.bucket)
		r.Response().Header.SetContentType(fiber.MIMEApplicationXML)
		response.Data = text
		return response, err
	case http.MethodDelete:
		response.MetaOpts.Status = http.StatusNoContent
		return response, store.Delete(ctx, r.bucket)
	}
	rules, err := lifecycle.Parse(r.BodyRaw())
	if err != nil {
		return response, err
	}
	return response, store.Put(ctx, r.bucket, rules)
}
