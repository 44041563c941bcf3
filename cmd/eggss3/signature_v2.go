package main

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/mail"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/smithy-go/encoding/httpbinding"
	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
)

// signedParams are the query parameters that a version 2 signature covers, besides those that select the operation.
var signedParams = []string{"partNumber", "response-*", "uploadId", "versionId"}

const unsignedPayload = "UNSIGNED-PAYLOAD"

func accessDenied(description string) error {
	return s3err.APIError{Code: "AccessDenied", HTTPStatusCode: http.StatusForbidden, Description: description}
}

// isSignedV2 reports whether signature is the version 2 signature of a text.
func isSignedV2(account auth.Account, text, signature string) bool {
	mac := hmac.New(sha1.New, []byte(account.Secret))
	mac.Write([]byte(text))
	return hmac.Equal([]byte(base64.StdEncoding.EncodeToString(mac.Sum(nil))), []byte(signature))
}

// maxSkew is how far the date of a signed request may be from the present, as in S3.
const maxSkew = 15 * time.Minute

// signatureV2 is a request's signature of version 2.
type signatureV2 struct {
	access, value string
	date          string     // the line of the signed text that limits its validity
	params        url.Values // the query without it
}

// upgradeSignature verifies a signature of version 2, which boto3 puts into presigned URLs by default. It then signs
// the request with version 4, the only one that versitygw accepts.
func (a *api) upgradeSignature(ctx fiber.Ctx) (err error) {
	var s signatureV2
	query := ctx.Request().URI().QueryArgs()
	header, inHeader := strings.CutPrefix(ctx.Get("Authorization"), "AWS ")
	switch inURL := query.Has("AWSAccessKeyId"); {
	case !inURL && !inHeader, ctx.Method() == http.MethodOptions: // a preflight has the URL of another method
		return nil
	case inURL && ctx.Get("Authorization") != "", query.Has("X-Amz-Algorithm"):
		return invalidArgument("A request can have only one signature.")
	case inURL:
		s, err = signatureOfURL(ctx)
	default:
		s, err = signatureOfHeader(ctx, strings.Clone(header))
	}
	if err != nil {
		return err
	}
	account, err := a.account(s.access)
	if err != nil {
		return err
	}
	texts := a.textsToSign(ctx, s.date)
	if !slices.ContainsFunc(texts, func(text string) bool { return isSignedV2(account, text, s.value) }) {
		return s3err.GetSignatureDoesNotMatchErr(account.Access, texts[0], s.value, "", "", "")
	}
	return a.signV4(ctx, account, s.params)
}

func signatureOfURL(ctx fiber.Ctx) (signatureV2, error) {
	s := signatureV2{access: ctx.Query("AWSAccessKeyId"), value: ctx.Query("Signature"), date: ctx.Query("Expires")}
	until, err := strconv.ParseInt(s.date, 10, 64)
	switch {
	case s.value == "" || err != nil:
		return s, accessDenied("A presigned URL needs AWSAccessKeyId, Signature, and Expires in seconds since 1970.")
	case time.Now().Unix() > until:
		return s, accessDenied("Request has expired")
	}
	s.params, err = moveToHeaders(ctx)
	return s, err
}

// signatureOfHeader parses ACCESSKEY:SIGNATURE.
func signatureOfHeader(ctx fiber.Ctx, header string) (s signatureV2, err error) {
	if s.access, s.value, _ = strings.Cut(header, ":"); s.access == "" || s.value == "" {
		return s, invalidArgument("The header Authorization must have the form AWS ACCESSKEY:SIGNATURE.")
	}
	date := ctx.Get("X-Amz-Date") // which is signed like any other x-amz- header
	if date == "" {
		date = ctx.Get("Date")
		s.date = date
	}
	sent, err := mail.ParseDate(date)
	switch {
	case err != nil || sent.Unix() < 0:
		return s, accessDenied("A signed request needs a valid Date or x-amz-date header.")
	case time.Since(sent).Abs() > maxSkew:
		return s, s3err.APIError{
			Code: "RequestTimeTooSkewed", HTTPStatusCode: http.StatusForbidden,
			Description: "The date of the request is more than 15 minutes from the gateway's time.",
		}
	}
	s.params = make(url.Values)
	for k, v := range ctx.Request().URI().QueryArgs().All() {
		if strings.HasPrefix(strings.ToLower(string(k)), "x-amz-") {
			return s, accessDenied(fmt.Sprintf("The signature does not cover the query parameter %s.", k))
		}
		s.params.Add(string(k), string(v))
	}
	return s, nil
}

// moveToHeaders turns the query parameters that stand for signed headers into headers, and returns those that remain
// besides the signature.
func moveToHeaders(ctx fiber.Ctx) (url.Values, error) {
	params := make(url.Values)
	for k, v := range ctx.Request().URI().QueryArgs().All() {
		name, value := string(k), string(v)
		switch lower := strings.ToLower(name); {
		case name == "AWSAccessKeyId", name == "Signature", name == "Expires":
		case lower != "content-type" && lower != "content-md5" && !strings.HasPrefix(lower, "x-amz-"):
			params.Add(name, value)
		case strings.ContainsAny(name, ":\r\n") || strings.ContainsAny(value, "\r\n"):
			return nil, invalidArgument("The query parameter %q cannot be a header.", name)
		case ctx.Get(name) != "":
		case strings.HasPrefix(lower, "x-amz-meta-"): // versitygw reads metadata only from the original headers
			if operationOf(ctx).name != "PutObject" {
				return nil, notImplemented("the query parameter %s in this request", name)
			}
			params.Add(name, value)
			fallthrough
		default:
			ctx.Request().Header.Set(name, value)
		}
	}
	return params, nil
}

// amzHeaders returns the x-amz- headers of a request, by their names in lower case.
func amzHeaders(ctx fiber.Ctx) map[string][]string {
	all := make(map[string][]string)
	for k, v := range ctx.Request().Header.All() {
		if name := strings.ToLower(string(k)); strings.HasPrefix(name, "x-amz-") {
			all[name] = append(all[name], strings.TrimSpace(string(v)))
		}
	}
	return all
}

// textsToSign returns the texts that a client may have signed: a bucket's path with and without a final slash.
func (a *api) textsToSign(ctx fiber.Ctx, date string) []string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n%s\n%s\n%s\n", ctx.Method(), ctx.Get("Content-MD5"), ctx.Get("Content-Type"), date)
	headers := amzHeaders(ctx)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		fmt.Fprintf(&text, "%s:%s\n", name, strings.Join(headers[name], ","))
	}
	if bucket := hostBucket(ctx, a.domain); bucket != "" {
		text.WriteString("/" + bucket)
	}
	text.Write(ctx.Request().URI().PathOriginal())
	path, query := text.String(), signedQuery(ctx)
	if operationOf(ctx).of == oneBucket && !strings.HasSuffix(path, "/") {
		return []string{path + "/" + query, path + query}
	}
	return []string{path + query}
}

// signedQuery returns the part of the query that is signed. It includes each parameter that selects an operation, even
// one that is newer than signature version 2: otherwise a URL to put an object could be used to set its retention.
func signedQuery(ctx fiber.Ctx) string {
	o := operationOf(ctx)
	signed := make(map[string][]string)
	for k, v := range ctx.Request().URI().QueryArgs().All() {
		name := string(k)
		_, selects := subresources[o.of][name]
		selects = selects || slices.ContainsFunc(operations, func(x operation) bool { return x.selector == name })
		if selects || matches(signedParams, name) {
			if len(v) > 0 {
				signed[name] = append(signed[name], name+"="+string(v))
			} else {
				signed[name] = append(signed[name], name)
			}
		}
	}
	if len(signed) == 0 {
		return ""
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(signed)) {
		all = append(all, signed[name]...)
	}
	return "?" + strings.Join(all, "&")
}

// signV4 gives a request the query params, and an Authorization header of an account.
func (a *api) signV4(ctx fiber.Ctx, account auth.Account, params url.Values) error {
	request := ctx.Request()
	path, err := url.PathUnescape(string(request.URI().PathOriginal()))
	if err != nil {
		return s3err.GetAPIError(s3err.ErrInvalidURI)
	}
	if ctx.Get("X-Amz-Content-Sha256") == "" {
		request.Header.Set("X-Amz-Content-Sha256", unsignedPayload)
	}
	r := &http.Request{Method: ctx.Method(), Host: string(request.Host()), Header: make(http.Header), URL: &url.URL{
		Host: string(request.Host()), Path: path, RawPath: httpbinding.EscapePath(path, false),
		RawQuery: params.Encode(),
	}}
	for name, values := range amzHeaders(ctx) {
		r.Header[http.CanonicalHeaderKey(name)] = values
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	key := aws.Credentials{AccessKeyID: account.Access, SecretAccessKey: account.Secret}
	err = signer.SignHTTP(ctx, key, r, ctx.Get("X-Amz-Content-Sha256"), "s3", a.region, time.Now())
	if err != nil {
		return fmt.Errorf("sign a request with version 4: %w", err)
	}
	request.SetRequestURI(r.URL.RequestURI())
	for _, name := range []string{"Authorization", "X-Amz-Date"} {
		request.Header.Set(name, r.Header.Get(name))
	}
	return nil
}
