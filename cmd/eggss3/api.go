package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// maxParts is the number of parts of one object, as in S3.
const maxParts = 10000

// api is versitygw's S3 API, with the middlewares and routes that complete it.
type api struct {
	backend        backend
	accounts       auth.IAMService
	root           middlewares.RootUserConfig
	region, domain string

	controller    *controllers.S3ApiController
	aclController controllers.S3ApiController // accepts S3's notation for grantees
}

// newServer returns the HTTP server of the S3 API. It has not started.
func (s *settings) newServer(b backend, accounts auth.IAMService, m *meter) (*fasthttp.Server, error) {
	a := &api{
		backend: b, accounts: accounts, region: s.region, domain: s.domain,
		// versitygw requires a root account. Its credentials are never disclosed.
		root: middlewares.RootUserConfig{Access: rand.Text(), Secret: rand.Text()},
	}
	b.Authorize, b.AuthorizeRead = a.authorizeAction, a.authorizeRead
	options := []s3api.Option{
		s3api.WithConcurrencyLimiter(0, math.MaxInt32), s3api.WithMpMaxParts(maxParts), s3api.WithKeepAlive(),
		s3api.WithQuiet(), s3api.WithHostStyle(s.domain),
	}
	for _, h := range []fiber.Handler{
		a.applyCORS, m.admit(s.maxRequests), singleRequestID, identify(s.domain), nameActor, m.count, limitText,
		controllers.WrapMiddleware(a.upgradeSignature, nil, nil),
		refuseUnsupported(s.domain, s.region), rewindText, keepOmitted, applyAmendment, nameBadPeriod, keepPayload,
		normalizeTrailer, middlewares.SetDefaultValues(a.root, s.region, false),
		controllers.WrapMiddleware(a.authorizeAnonymousVersion, nil, nil), a.route,
	} {
		// "/" would not match a path that consists of slashes, which fiber trims to an empty one.
		options = append(options, s3api.WithMiddleware("/*", h))
	}
	utils.SetBucketNameValidationStrict(true)
	decider := aclsAsPolicies{emptyPrefixes{b}}
	server, err := s3api.New(decider, a.root, s.region, accounts, nil, nil, nil, nil, options...)
	if err != nil {
		return nil, fmt.Errorf("set up the S3 API: %w", err)
	}
	a.controller = &server.Router.Ctrl
	a.aclController = controllers.New(
		decider, grantees{accounts}, nil, nil, nil, false, false, s.domain, maxParts, auth.ListBucketsScopeOwned)
	// versitygw has no option for timeouts or listeners, and does not export its application.
	field := reflect.ValueOf(server).Elem().FieldByName("app")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*fiber.App]() {
		return nil, errors.New("set up the S3 API: this version of versitygw has no field app")
	}
	app := (*fiber.App)(field.UnsafePointer())
	http := app.Server()
	http.Handler = app.Handler() // which builds the routes
	return http, nil
}

// route is a middleware that serves the operations that versitygw lacks, or serves incompletely.
func (a *api) route(ctx fiber.Ctx) error {
	c := &caller{Ctx: ctx}
	if ctx.Get(copySourceHeader) == "" {
		c.bucket, c.key = bucketAndKey(ctx, a.domain)
	}
	ctx.Locals(callerKey{}, c)
	o := operationOf(ctx)
	switch {
	case isCopy(ctx):
		return a.routeObject(ctx, a.copy)
	case o.selector == "retention" && o.method == fiber.MethodPut:
		return a.routeObject(ctx, a.putRetention)
	case o.name == "CompleteMultipartUpload" && hasConditions(ctx):
		return a.routeObject(ctx, a.completeIf)
	case o.of != oneBucket:
	case o.name == "PostObject" && ctx.Get(copySourceHeader) == "":
		return a.postObject(a.routed(ctx))
	case o.name == "CreateBucket" && ctx.Get(copySourceHeader) == "":
		return a.createBucket(a.routed(ctx))
	case o.selector == "acl" && o.method == fiber.MethodPut:
		return a.putBucketACL(a.routed(ctx))
	case o.selector == "policy" && o.method == fiber.MethodPut:
		return a.putPolicy(a.routed(ctx))
	case o.selector == "lifecycle" && o.method != fiber.MethodOptions:
		return a.lifecycle(a.routed(ctx))
	}
	return ctx.Next()
}

// routedRequest is a request as versitygw's handlers expect it after routing.
type routedRequest struct {
	fiber.Ctx
	bucket, key string
	request     *fasthttp.Request
}

func (a *api) routed(ctx fiber.Ctx) *routedRequest {
	bucket, _ := bucketAndKey(ctx, a.domain)
	return &routedRequest{Ctx: ctx, bucket: bucket, request: ctx.Request()}
}

// routeObject serves a request for an object. versitygw verifies a signature against the decoded path.
func (a *api) routeObject(ctx fiber.Ctx, serve func(*routedRequest) error) error {
	bucket, key := bucketAndKey(ctx, a.domain)
	if err := middlewares.DecodeURL(ctx); err != nil {
		return controllers.ProcessHandlers(
			a.controller.HandleErrorRoute(err), metrics.ActionUndetected, &controllers.Services{})(ctx)
	}
	return serve(&routedRequest{ctx, bucket, key, ctx.Request()})
}

// Params returns the only parameter of versitygw's routes.
func (r *routedRequest) Params(string, ...string) string { return r.bucket }

func (r *routedRequest) Path(...string) string { return "/" + r.bucket + "/" + r.key }

func (r *routedRequest) Request() *fasthttp.Request { return r.request }

// account returns the account of an access key. It returns an S3 error.
func (a *api) account(access string) (auth.Account, error) {
	account, err := a.accounts.GetUserAccount(access)
	if errors.Is(err, auth.ErrNoSuchUser) {
		err = s3err.GetInvalidAccessKeyIdErr(access)
	}
	return account, err
}
