package main

import (
	"context"
	"encoding/xml"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
)

const bypassHeader = "x-amz-bypass-governance-retention"

// bypasses reports whether a request asks to bypass governance mode.
func bypasses(ctx context.Context) bool {
	request, ok := ctx.(*fasthttp.RequestCtx)
	return ok && strings.EqualFold(string(request.Request.Header.Peek(bypassHeader)), "true")
}

// asksFor reports whether a request is for a subresource.
func asksFor(ctx context.Context, selector string) bool {
	o, _ := ctx.Value(operationKey{}).(*operation)
	return o != nil && o.selector == selector
}

// asksForLock reports whether a request has a header that locks the object which it writes.
func asksForLock(ctx context.Context) bool {
	o, _ := ctx.Value(operationKey{}).(*operation)
	request, ok := ctx.(*fasthttp.RequestCtx)
	return ok && o != nil && slices.ContainsFunc(lockHeaders, func(name string) bool {
		return slices.Contains(o.headers, name) && len(request.Request.Header.Peek(name)) > 0
	})
}

// GetObjectLockConfiguration hides the configuration from versitygw's own check of locks. The cluster enforces them.
// versitygw has to see it to accept a lock on a new object, and then checks no other, since the bucket is versioned.
func (b backend) GetObjectLockConfiguration(ctx context.Context, bucket string) ([]byte, error) {
	if asksForLock(ctx) {
		return b.ObjectLocks().Configuration(ctx, bucket)
	}
	if !asksFor(ctx, "object-lock") {
		return nil, s3err.GetAPIError(s3err.ErrObjectLockConfigurationNotFound)
	}
	text, err := b.ObjectLocks().Configuration(ctx, bucket)
	if err != nil {
		return nil, err
	}
	config, err := auth.ParseBucketLockConfigurationOutput(text)
	if err != nil {
		return nil, err
	}
	amend(ctx, replaceWith(struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ObjectLockConfiguration"`
		*types.ObjectLockConfiguration
	}{ObjectLockConfiguration: config}))
	return text, nil
}

func (b backend) PutObjectLockConfiguration(ctx context.Context, bucket string, config []byte) error {
	return b.ObjectLocks().Configure(ctx, bucket, config)
}

// GetObjectRetention corrects the root element, which versitygw names after the SDK's type.
func (b backend) GetObjectRetention(ctx context.Context, bucket, key, version string) ([]byte, error) {
	text, err := b.ObjectLocks().Retention(ctx, bucket, key, version)
	if err != nil {
		return nil, err
	}
	retention, err := auth.ParseObjectLockRetentionOutput(text)
	if err != nil {
		return nil, err
	}
	amend(ctx, replaceWith(struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Retention"`
		*types.ObjectLockRetention
	}{ObjectLockRetention: retention}))
	return text, nil
}

// putRetention serves PutObjectRetention. versitygw would refuse an empty Retention, and take a period that has ended
// for one in force.
func (a *api) putRetention(r *routedRequest) error {
	name, action := metrics.ActionPutObjectRetention, auth.PutObjectRetentionAction
	return controllers.ProcessHandlers(
		func(fiber.Ctx) (*controllers.Response, error) { return &controllers.Response{}, a.setRetention(r) },
		name, &controllers.Services{}, middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(a.backend, name, action, auth.PermissionWrite, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(middlewares.PutObjectRetentionBodyLimit),
		middlewares.VerifyChecksums(false, false, true),
		middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error { return a.authorize(r, action, auth.PermissionWrite) },
	)(r)
}

func (a *api) setRetention(r *routedRequest) (err error) {
	in := &s3response.PutObjectRetentionInput{}
	if !isEmptyRetention(r.BodyRaw()) {
		if in, err = auth.ParseObjectLockRetentionInput(r.BodyRaw()); err != nil {
			return err
		}
	}
	ctx := r.RequestCtx()
	return a.backend.ObjectLocks().SetRetention(
		ctx, r.bucket, r.key, versionOf(ctx), in.Mode, in.RetainUntilDate.Time, bypasses(ctx))
}

// isEmptyRetention reports whether the body of a PutObjectRetention asks to remove the period.
func isEmptyRetention(body []byte) bool {
	var in struct {
		XMLName               xml.Name `xml:"Retention"`
		Mode, RetainUntilDate string
		Text                  string     `xml:",chardata"`
		Unknown               []xml.Name `xml:",any"`
	}
	return xml.Unmarshal(body, &in) == nil && in.Unknown == nil &&
		strings.TrimSpace(in.Mode+in.RetainUntilDate+in.Text) == ""
}

func (b backend) GetObjectLegalHold(ctx context.Context, bucket, key, version string) (*bool, error) {
	return b.ObjectLocks().LegalHold(ctx, bucket, key, version)
}

func (b backend) PutObjectLegalHold(ctx context.Context, bucket, key, version string, on bool) error {
	return b.ObjectLocks().SetLegalHold(ctx, bucket, key, version, on)
}

// DeleteObject passes on the request for a bypass.
func (b backend) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput) (*s3.DeleteObjectOutput, error) {
	in.BypassGovernanceRetention = new(bypasses(ctx))
	return b.Gateway.DeleteObject(ctx, in)
}

// DeleteObjects does the same.
func (b backend) DeleteObjects(ctx context.Context, in *s3.DeleteObjectsInput) (s3response.DeleteResult, error) {
	in.BypassGovernanceRetention = new(bypasses(ctx))
	return b.Gateway.DeleteObjects(ctx, in)
}

// badPeriod matches versitygw's error for a default retention that is not positive, or too long.
var badPeriod = regexp.MustCompile(`<Code>\w+</Code>(<Message>Default retention period )`)

// nameBadPeriod is a middleware that gives that error the specific code that other servers send.
func nameBadPeriod(ctx fiber.Ctx) error {
	err := ctx.Next()
	refused := ctx.Response().StatusCode() == http.StatusBadRequest
	if err != nil || !refused || operationOf(ctx).selector != "object-lock" {
		return err
	}
	body := badPeriod.ReplaceAll(ctx.Response().Body(), []byte("<Code>InvalidRetentionPeriod</Code>$1"))
	ctx.Response().Header.SetContentLength(len(body))
	return ctx.Send(body)
}
