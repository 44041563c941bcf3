package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3response"

	"eggsfs/cmd/eggss3/gateway"
)

// This file adds to responses what versitygw's types have no fields for.

// sendHeaders adds the headers of an error to the response.
func sendHeaders(ctx context.Context, err error) error {
	if e, ok := errors.AsType[*gateway.HeaderError](err); ok {
		for name, value := range e.Headers {
			ctx.(*fasthttp.RequestCtx).Response.Header.Set(name, value)
		}
		return e.S3Error
	}
	return err
}

// GetObject sends the headers of an error.
func (b backend) GetObject(ctx context.Context, in *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	out, err := b.Gateway.GetObject(ctx, in)
	return out, sendHeaders(ctx, err)
}

// HeadObject sends the headers of an error.
func (b backend) HeadObject(ctx context.Context, in *s3.HeadObjectInput) (*s3.HeadObjectOutput, error) {
	out, err := b.Gateway.HeadObject(ctx, in)
	return out, sendHeaders(ctx, err)
}

// amendKey is the key under which a request keeps its amendment.
type amendKey struct{}

// amendment changes the XML of a successful response.
type amendment func(body []byte) ([]byte, error)

func amend(ctx context.Context, f amendment) { ctx.(*fasthttp.RequestCtx).SetUserValue(amendKey{}, f) }

// applyAmendment is a middleware that applies what the backend has passed to amend, and then omitEmpty.
func applyAmendment(ctx fiber.Ctx) error {
	err := ctx.Next()
	o := operationOf(ctx)
	isStored := o.name == "GetObject" || ctx.Response().IsBodyStream() || slices.Contains(storedDocuments, o.selector)
	if err != nil || isStored || ctx.Response().StatusCode() != http.StatusOK {
		return err
	}
	body := ctx.Response().Body()
	if f, ok := ctx.Locals(amendKey{}).(amendment); ok {
		if body, err = f(body); err != nil {
			return fmt.Errorf("amend the response: %w", err)
		}
	}
	if len(body) == 0 { // the Content-Length of a HEAD is the object's
		return nil
	}
	body = omitEmpty(body)
	ctx.Response().Header.SetContentLength(len(body))
	return ctx.Send(body)
}

// replaceWith returns the amendment that sends v instead.
func replaceWith(v any) amendment {
	return func([]byte) ([]byte, error) {
		body, err := xml.Marshal(v)
		return append([]byte(xml.Header), body...), err
	}
}

// GetObjectAttributes adds the number of parts, and IsTruncated, which versitygw omits if it is false.
func (b backend) GetObjectAttributes(ctx context.Context, in *s3.GetObjectAttributesInput) (
	s3response.GetObjectAttributesResponse, error,
) {
	out, parts, err := b.ObjectAttributes(ctx, in)
	if out.ObjectParts != nil {
		out.ObjectParts.PartsCount = new(int32(parts))
	}
	if out.ObjectParts != nil && !out.ObjectParts.IsTruncated {
		amend(ctx, func(body []byte) ([]byte, error) {
			const start = "<ObjectParts>"
			return bytes.Replace(body, []byte(start), []byte(start+"<IsTruncated>false</IsTruncated>"), 1), nil
		})
	}
	return out, err
}

// GetObjectTagging sorts the tags, which versitygw sends in random order.
func (b backend) GetObjectTagging(ctx context.Context, bucket, key, version string) (map[string]string, error) {
	tags, id, err := b.ObjectTags().Get(ctx, bucket, key, version)
	var sorted s3response.Tagging
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		sorted.TagSet.Tags = append(sorted.TagSet.Tags, s3response.Tag{Key: k, Value: tags[k]})
	}
	amend(ctx, replaceWith(sorted))
	return tags, sendVersion(ctx, id, err)
}

func (b backend) PutObjectTagging(ctx context.Context, bucket, key, version string, tags map[string]string) error {
	id, err := b.ObjectTags().Put(ctx, bucket, key, version, tags)
	return sendVersion(ctx, id, err)
}

func (b backend) DeleteObjectTagging(ctx context.Context, bucket, key, version string) error {
	return b.PutObjectTagging(ctx, bucket, key, version, nil)
}

// sendVersion names the version that a successful request used. versitygw only repeats an id that the request has.
func sendVersion(ctx context.Context, id string, err error) error {
	if err == nil && id != "" && versionOf(ctx) == "" {
		ctx.(*fasthttp.RequestCtx).Response.Header.Set("x-amz-version-id", id)
	}
	return err
}

// emptyElements are those that S3 sends even if they are empty.
var emptyElements = []string{
	"AccessControlList", "Buckets", "ContinuationToken", "ID", "Key", "KeyMarker", "Marker", "NextKeyMarker",
	"NextUploadIdMarker", "Prefix", "TagSet", "UploadIdMarker", "Value", "VersionIdMarker",
}

// storedDocuments are the subresources that are returned as they were put.
var storedDocuments = []string{"cors", "lifecycle", "policy", "website"}

// omitEmpty removes the empty elements below the root, except emptyElements. encoding/xml writes one for each unset
// enumeration of the SDK's types, and clients take it for a value.
func omitEmpty(body []byte) []byte {
	out, unread := make([]byte, 0, len(body)), len(body)
	for piece := range bytes.SplitAfterSeq(body, []byte(">")) { // encoding/xml escapes > in text
		unread -= len(piece)
		name, isEnd := bytes.CutPrefix(piece, []byte("</"))
		before, follows := bytes.CutSuffix(out, name)
		isEmpty := isEnd && follows && bytes.HasSuffix(before, []byte("<"))
		if isEmpty && unread > 0 && !slices.Contains(emptyElements, string(name[:len(name)-1])) {
			out = before[:len(before)-1]
		} else {
			out = append(out, piece...)
		}
	}
	return out
}

// singleRequestID is a middleware that removes repeated request ids. versitygw sets them again, in lower case, after
// it has disabled the normalization of header names.
func singleRequestID(ctx fiber.Ctx) error {
	err := ctx.Next()
	h := &ctx.Response().Header
	if wasDisabled := h.DisableNormalizing(); !wasDisabled {
		h.EnableNormalizing()
		return err
	}
	for _, name := range []string{utils.HeaderAmzRequestID, utils.HeaderAmzID2} {
		if h.Peek(name) != nil {
			h.Del(http.CanonicalHeaderKey(name))
		}
	}
	return err
}
