package main

import (
	"context"
	"net/http"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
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

// GetObjectLockConfiguration hides the configuration from versitygw's own check of locks. The cluster enforces them.
func (b backend) GetObjectLockConfiguration(ctx context.Context, bucket string) ([]byte, error) {
	if !asksFor(ctx, "object-lock") {
		return nil, s3err.GetAPIError(s3err.ErrObjectLockConfigurationNotFound)
	}
	return b.ObjectLocks().Configuration(ctx, bucket)
}

func (b backend) PutObjectLockConfiguration(ctx context.Context, bucket string, config []byte) error {
	return b.ObjectLocks().Configure(ctx, bucket, config)
}

func (b backend) GetObjectRetention(ctx context.Context, bucket, key, version string) ([]byte, error) {
	return b.ObjectLocks().Retention(ctx, bucket, key, version)
}

func (b backend) PutObjectRetention(ctx context.Context, bucket, key, version string, retention []byte) error {
	return b.ObjectLocks().SetRetention(ctx, bucket, key, version, retention, bypasses(ctx))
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
