package main

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3err"
)

// versitygw ignores what it does not know, so a request would succeed without the effect that it asked for. The checks
// in this file refuse such requests. A write may have only what is listed, which also covers future additions to S3. A
// read may have anything but what is known to be unsupported, since browsers and caches add parameters of their own.
//
// In the lists, a trailing * matches any suffix.
var (
	// writeHeaders are implemented for each operation for which S3 defines them. Some clients repeat them in other
	// requests of an upload, where S3 ignores them, too.
	writeHeaders = []string{
		"x-amz-bucket-object-lock-enabled", "x-amz-checksum-*", "x-amz-copy-source", "x-amz-copy-source-if-match",
		"x-amz-copy-source-if-modified-since", "x-amz-copy-source-if-none-match",
		"x-amz-copy-source-if-unmodified-since", "x-amz-decoded-content-length", "x-amz-expected-bucket-owner",
		"x-amz-meta-*", "x-amz-metadata-directive", "x-amz-mp-object-size", "x-amz-object-ownership",
		"x-amz-source-expected-bucket-owner", "x-amz-tagging", "x-amz-tagging-directive", "x-amz-trailer",
		"x-amz-website-redirect-location", transitionHeader,
	}
	// guardedHeaders change the meaning of a write. Other headers, such as those of proxies, do not.
	guardedHeaders = []string{"x-amz-*", "if-match", "if-none-match", "if-unmodified-since", "content-range"}
	// noneMatchHeaders let a write proceed if their value is not understood as the ETag.
	noneMatchHeaders = []string{"if-none-match", "x-amz-copy-source-if-none-match"}
	// signatureFields authenticate a request, as headers, query parameters or form fields.
	signatureFields = []string{
		"x-amz-algorithm", "x-amz-content-sha256", "x-amz-credential", "x-amz-date", "x-amz-expires",
		"x-amz-region-set", "x-amz-security-token", "x-amz-signature", "x-amz-signedheaders",
	}
	// neutralFields ask for nothing that the gateway would have to do, whatever their value.
	neutralFields = []string{
		"x-amz-api-version", "x-amz-user-agent", "x-amz-te", "x-amz-cf-id", "x-amz-sdk-checksum-algorithm",
		"x-amz-request-payer",                     // there is no billing
		bypassHeader,                              // only a permission: the requests that need it read it
		"x-amz-object-annotation-directive",       // no object has annotations
		"x-amz-confirm-remove-self-bucket-access", // a policy needs no confirmation
		// s3cmd sends these response headers back when it modifies an object.
		"x-amz-tagging-count", "x-amz-mp-parts-count",
	}
	// neutralValues are the values of some options that the gateway supports in every request.
	neutralValues = map[string][]string{
		"x-amz-acl":              {"private", "bucket-owner-full-control", "bucket-owner-read"},
		"x-amz-storage-class":    {"STANDARD"},
		"x-amz-bucket-namespace": {"global"},
		"x-amz-server-side-encryption-bucket-key-enabled": {"false"},
	}
	// neutralParams have no effect in S3 either.
	neutralParams = []string{"content-type"}
	// listParams may be empty in a list request.
	listParams = []string{
		"continuation-token", "delimiter", "encoding-type", "fetch-owner", "key-marker", "list-type", "marker",
		"max-*", "prefix", "start-after", "upload-id-marker", "version-id-marker",
	}
)

// encryptionFields matches the headers, query parameters and form fields of server-side encryption.
var encryptionFields = []string{"x-amz-server-side-encryption*", "x-amz-copy-source-server-side-encryption*"}

// emptyCRC32 is the checksum of no bytes. The JavaScript SDK puts it into presigned URLs, as it does not have the body.
const emptyCRC32 = "AAAAAA=="

func matches(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, wild := strings.CutSuffix(pattern, "*")
		return name == pattern || wild && strings.HasPrefix(name, prefix)
	})
}

// isNeutral reports whether a header, query parameter or form field needs no action. name is in lower case.
func isNeutral(name, value string) bool {
	return matches(signatureFields, name) || matches(neutralFields, name) || slices.Contains(neutralValues[name], value)
}

// notImplemented returns status 501. It never quotes a value, which may be an encryption key.
func notImplemented(format string, args ...any) error {
	return s3err.APIError{
		Code: "NotImplemented", HTTPStatusCode: http.StatusNotImplemented,
		Description: "This gateway does not support " + fmt.Sprintf(format, args...) + ".",
	}
}

func invalidArgument(format string, args ...any) error {
	return s3err.APIError{
		Code: "InvalidArgument", HTTPStatusCode: http.StatusBadRequest, Description: fmt.Sprintf(format, args...),
	}
}

// refuseUnsupported returns a middleware that refuses what versitygw would ignore.
func refuseUnsupported(domain, region string) fiber.Handler {
	return controllers.WrapMiddleware(func(ctx fiber.Ctx) error {
		o := operationOf(ctx)
		switch {
		case o.name == unknown || o.method == http.MethodOptions: // versitygw refuses it, or it is a CORS preflight
			return nil
		case o.name == settingsOf && !slices.Contains(strings.Fields(subresources[o.of][o.selector]), o.method):
			return s3err.GetAPIError(s3err.ErrNotImplemented) // as versitygw does for those that it knows
		case o.method == http.MethodGet || o.method == http.MethodHead:
			return checkRead(ctx, o, region)
		}
		if _, key := bucketAndKey(ctx, domain); o.of != oneObject && key != "" { // it would apply to the bucket
			return s3err.GetAPIError(s3err.ErrBadRequest) // as versitygw does for other keys that are no paths
		}
		if err := checkWriteParams(ctx, o); err != nil {
			return err
		}
		if err := checkWriteHeaders(ctx, o); err != nil {
			return err
		}
		return checkElements(ctx, o)
	}, nil, nil)
}

func checkRead(ctx fiber.Ctx, o *operation, region string) error {
	for k, v := range ctx.Request().Header.All() {
		name := strings.ToLower(string(k))
		if len(v) > 0 && matches(encryptionFields, name) && !isNeutral(name, string(v)) {
			return notImplemented("the header %s", name)
		}
	}
	for k, v := range ctx.Request().URI().QueryArgs().All() {
		name, value := string(k), string(v)
		_, subresource := subresources[o.of][name]
		switch lower := strings.ToLower(name); {
		case name == o.selector:
		case subresource, matches(encryptionFields, lower),
			lower == "x-amz-expected-bucket-owner" && ctx.Get(name) != value,
			o.of == allBuckets && name == "bucket-region" && value != region,
			// A word without a value is a subresource that is newer than this program.
			o.name == "ListObjects" && value == "" && name != "" && unicode.IsLetter(rune(name[0])) &&
				!matches(listParams, name) && !isNeutral(lower, value):
			return notImplemented("the query parameter %s in this request", name)
		}
	}
	return nil
}

func checkWriteParams(ctx fiber.Ctx, o *operation) error {
	for k, v := range ctx.Request().URI().QueryArgs().All() {
		name, value := string(k), string(v)
		lower := strings.ToLower(name)
		amz := strings.HasPrefix(lower, "x-amz-")
		switch {
		case name == "versionId" && value == "" && matches(o.params, name): // it would apply to the current version
			return invalidArgument("The version id cannot be empty.")
		case name == o.selector, matches(o.params, name), amz && matches(o.params, lower):
		case isNeutral(lower, value), matches(neutralParams, lower):
		case !amz && strings.HasPrefix(lower, "x-"): // such as x-id: S3 reserves these for the client's own use
		case lower == "x-amz-checksum-crc32" && value == emptyCRC32:
		case value != "" && ctx.Get(name) == value && (amz || strings.HasPrefix(lower, "content-") ||
			lower == "cache-control"): // a presigned URL repeats a header, which is checked itself
		default:
			return notImplemented("the query parameter %s in this request", name)
		}
	}
	return nil
}

func checkWriteHeaders(ctx fiber.Ctx, o *operation) error {
	for k, v := range ctx.Request().Header.All() {
		name, value := strings.ToLower(string(k)), string(v)
		switch {
		case !matches(guardedHeaders, name), isNeutral(name, value):
		case name == "x-amz-acl" && o.of == oneBucket && slices.Contains(unsupportedBucketACLs, value):
			return notImplemented("the canned ACL %s. An ACL can name access keys and the group AllUsers", value)
		case matches(writeHeaders, name), matches(o.headers, name):
			if !isValidHeader(name, value) {
				return invalidArgument("The value of the header %s is not valid.", name)
			}
			if matches(noneMatchHeaders, name) && !isOneStrongETag(ctx.Request().Header.PeekAll(name)) {
				return notImplemented("several ETags or a weak one in the header %s", name)
			}
		case value == "":
		case neutralValues[name] != nil:
			allowed := strings.Join(neutralValues[name], ", ")
			return notImplemented("values of the header %s other than %s", name, allowed)
		default:
			return notImplemented("the header %s in this request", name)
		}
	}
	return nil
}

// isValidHeader checks the values that nothing else does. versitygw takes a condition or a copy source that it cannot
// parse for absent, and would write unconditionally.
func isValidHeader(name, value string) bool {
	switch name {
	case "if-match", "if-none-match", "x-amz-copy-source", "x-amz-copy-source-if-match",
		"x-amz-copy-source-if-none-match":
		return strings.Trim(value, `"`) != ""
	case transitionHeader:
		return value == "" || slices.Contains(transitionMinimums, value)
	case "x-amz-copy-source-if-modified-since", "x-amz-copy-source-if-unmodified-since":
		_, ok := parseSourceTime(value)
		return ok
	}
	return true
}

// isOneStrongETag reports whether versitygw can compare a header. It takes the first value as a whole for the ETag.
func isOneStrongETag(values [][]byte) bool {
	return len(values) == 1 && !bytes.Contains(values[0], []byte(",")) && !bytes.HasPrefix(values[0], []byte("W/"))
}

// checkForm refuses the fields of a POST upload that versitygw would ignore. Their names are in lower case.
func checkForm(fields map[string]string) error {
	for name, value := range fields {
		switch {
		case value == "", isNeutral(name, value), name == "acl" && isNeutral("x-amz-acl", value):
		case matches([]string{"x-amz-checksum-*", "x-amz-meta-*", "x-amz-website-redirect-location"}, name):
		case matches(guardedHeaders, name), name == "acl", name == "content-md5", name == "redirect":
			return notImplemented("the form field %s with this value", name)
		}
	}
	return nil
}
