package main

import (
	"cmp"
	"net/http"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"

	"eggsfs/cmd/eggss3/lifecycle"
)

// transitionHeader has the size below which objects are not moved to another storage class. It has no effect, as no
// rule has transitions, but Terraform waits until it reads back as it was put.
const transitionHeader = "x-amz-transition-default-minimum-object-size"

// transitionMinimums are its values. The first is the default.
var transitionMinimums = []string{"all_storage_classes_128K", "varies_by_storage_class"}

// maxLifecycle limits the body of a request. versitygw has no limit for this operation, and this is its largest.
var maxLifecycle = middlewares.CompleteMultipartUploadBodyLimit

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
		middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(a.backend, name, action, permission, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(maxLifecycle),
		middlewares.VerifyChecksums(false, r.Method() == http.MethodPut, false),
		middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error { return a.authorize(r, action, permission) },
	)(r)
}

func (a *api) serveLifecycle(r *routedRequest) (*controllers.Response, error) {
	ctx, store := r.RequestCtx(), a.backend.Lifecycles()
	response := &controllers.Response{MetaOpts: &controllers.MetaOptions{}}
	switch r.Method() {
	case http.MethodGet:
		text, minimum, err := store.Get(ctx, r.bucket)
		if err != nil {
			return response, err
		}
		r.Set(transitionHeader, cmp.Or(minimum, transitionMinimums[0]))
		r.Response().Header.SetContentType(fiber.MIMEApplicationXML)
		response.Data = text
		return response, nil
	case http.MethodDelete:
		response.MetaOpts.Status = http.StatusNoContent
		return response, store.Delete(ctx, r.bucket)
	}
	rules, err := lifecycle.Parse(r.BodyRaw())
	if err != nil {
		return response, err
	}
	rules.TransitionMinimum = cmp.Or(r.Get(transitionHeader), transitionMinimums[0])
	if err := store.Put(ctx, r.bucket, rules); err != nil {
		return response, err
	}
	r.Set(transitionHeader, rules.TransitionMinimum)
	return response, nil
}
