package main

import (
	"bytes"
	"io"
	"mime"
	"mime/multipart"
	"strings"
	"time"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"

	"eggsfs/cmd/eggss3/gateway"
)

// maxFormStart is how many bytes of a form are read to find its file. They are held in memory before the signature is
// checked. Like S3, versitygw allows 20 KiB before the file.
const maxFormStart = 32 << 10

var errLongForm = s3err.GetMaxPostPreDataLengthExceededErr(20 << 10)

// maxFormAge is how long a signature of version 4 is valid. versitygw allows 7 days.
const maxFormAge = time.Hour

// form is a POST upload. Beyond versitygw's route, it accepts signature version 2 and ${filename}, and refuses
// fields after the file that would be ignored.
type form struct {
	*api
	*routedRequest
	boundary, filename string
	signedV2           bool
	file               *formFile
}

// postObject serves a POST upload.
func (a *api) postObject(r *routedRequest) error {
	f := &form{api: a, routedRequest: r}
	return controllers.ProcessHandlers(a.controller.POSTObject, metrics.ActionPostObject, &controllers.Services{},
		middlewares.BucketObjectNameValidator(a.backend), f.preview, f.authenticate, checkFormAge, f.resolveKey,
		middlewares.AuthorizePublicBucketAccess(
			a.backend, metrics.ActionPostObject, auth.PutObjectAction, auth.PermissionWrite, a.region, false),
		middlewares.ParseAcl(a.backend),
		f.useFile,
	)(r)
}

// preview reads the form up to its file, for what versitygw's parser does not report. That parser then gets only
// what has been read.
func (f *form) preview(fiber.Ctx) error {
	_, params, _ := mime.ParseMediaType(f.Get("Content-Type"))
	body, _ := utils.ContextKeyBodyReader.Get(f).(io.Reader)
	if f.boundary = params["boundary"]; f.boundary == "" || body == nil {
		return nil // versitygw refuses it
	}
	var seen bytes.Buffer
	parts := multipart.NewReader(io.TeeReader(io.LimitReader(body, maxFormStart), &seen), f.boundary)
	var fields []int // the parts that have a file name although they are fields
	for n := 0; ; n++ {
		p, err := parts.NextRawPart()
		if err != nil && seen.Len() == maxFormStart {
			return errLongForm
		} else if err != nil {
			return s3err.GetAPIError(s3err.ErrMalformedPOSTRequest)
		}
		_, params, _ := mime.ParseMediaType(p.Header.Get("Content-Disposition"))
		name := strings.ToLower(params["name"])
		f.signedV2 = f.signedV2 || name == "awsaccesskeyid" || name == "signature"
		file, is := params["filename"]
		if is && name != "file" && file == params["name"] { // as Python's requests sends fields
			fields = append(fields, n)
		} else if is || name == "file" { // as versitygw recognizes the file
			f.filename = file[strings.LastIndexAny(file, `/\`)+1:]
			_, err := io.ReadFull(p, make([]byte, 1))
			f.file = &formFile{fields: n, empty: err == io.EOF}
			break
		}
	}
	f.file.parts = multipart.NewReader(io.MultiReader(bytes.NewReader(seen.Bytes()), body), f.boundary)
	dropFilenames(seen.Bytes(), f.boundary, fields)
	again := &fasthttp.Request{}
	f.request.Header.CopyTo(&again.Header)
	again.SetBodyStream(&seen, f.request.Header.ContentLength())
	utils.ContextKeyBodyStream.Delete(f) // versitygw would prefer it
	f.request = again
	return nil
}

// dropFilenames renames the parameter filename of some parts of a form, which versitygw would take for the file. The
// length of the form stays the same.
func dropFilenames(form []byte, boundary string, parts []int) {
	all := bytes.Split(form, []byte("--"+boundary))[1:]
	for _, n := range parts {
		header, _, _ := bytes.Cut(all[n], []byte("\r\n\r\n"))
		if i := bytes.LastIndex(header, []byte("filename=")); i >= 0 {
			copy(header[i:], "x-unused=")
		}
	}
}

// authenticate parses the fields, and verifies their signature if they have one.
func (f *form) authenticate(ctx fiber.Ctx) error {
	if !f.signedV2 {
		return middlewares.AuthorizePostObject(f.backend, f.root, f.accounts, f.region)(ctx)
	}
	length := f.request.Header.ContentLength()
	if length < 0 {
		return s3err.GetAPIError(s3err.ErrMissingContentLength)
	}
	parser, err := utils.NewMultipartParser(f.request.BodyStream(), f.boundary, int64(length))
	if err != nil {
		return err
	}
	parsed, err := parser.Parse()
	if err != nil {
		return err
	}
	fields := parsed.Fields
	for _, name := range []string{"key", "AWSAccessKeyId", "policy", "signature"} {
		if fields[strings.ToLower(name)] == "" {
			return s3err.PostAuth.MissingField(name)
		}
	}
	account, err := f.account(fields["awsaccesskeyid"])
	if err != nil {
		return err
	}
	if !isSignedV2(account, fields["policy"], fields["signature"]) {
		return s3err.GetSignatureDoesNotMatchErr(account.Access, fields["policy"], fields["signature"], "", "", "")
	}
	delete(fields, "awsaccesskeyid") // the policy has no conditions for these two
	delete(fields, "signature")
	utils.ContextKeyAccount.Set(ctx, account)
	utils.ContextKeyAuthenticated.Set(ctx, true)
	utils.ContextKeyObjectPostResult.Set(ctx, middlewares.PostObjectResult{Fields: fields}) // useFile adds the file
	return nil
}

// checkFormAge applies maxFormAge.
func checkFormAge(ctx fiber.Ctx) error {
	if s, ok := utils.ContextKeySignature.Get(ctx).(auth.Signature); ok && time.Since(s.SigningTime) > maxFormAge {
		return s3err.InvalidPolicyDocument.PolicyExpired()
	}
	return nil
}

// resolveKey replaces ${filename}. The form's policy applies to the result.
func (f *form) resolveKey(ctx fiber.Ctx) error {
	fields := utils.ContextKeyObjectPostResult.Get(ctx).(middlewares.PostObjectResult).Fields
	const variable = "${filename}"
	if f.filename == "" && strings.Contains(fields["key"], variable) {
		return invalidArgument("The key has %s, but the file has no name.", variable)
	}
	f.key = strings.ReplaceAll(fields["key"], variable, f.filename)
	fields["key"] = f.key
	if !utils.IsObjectNameValid(f.key, f.backend) {
		return s3err.GetAPIError(s3err.ErrBadRequest)
	}
	if fields["acl"] != "" || fields["x-amz-acl"] != "" { // checkForm accepts only private ones
		ctx.Locals(gateway.PrivateACLKey{}, true)
	}
	return checkForm(fields)
}
