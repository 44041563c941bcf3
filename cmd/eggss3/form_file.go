package main

import (
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// effectiveFields are the fields of a form that change the object or the response. Others may follow the file, as a
// submit button does.
var effectiveFields = []string{
	"acl", "cache-control", "content-*", "expires", "file", "key", "redirect", "success_action_*", "tagging", "x-amz-*",
}

// formFile is the file of a form. versitygw's reader ends only at the end of the form, so it includes later fields.
type formFile struct {
	parts  *multipart.Reader
	file   io.Reader // nil until the first read, which waits for the client
	length int64
	// checkLength applies the form's policy, which versitygw has applied to the length with the later fields.
	checkLength func(int64) error
	err         error
}

// endFile makes the file of the form end at the next boundary.
func (f *form) endFile(ctx fiber.Ctx) error {
	parsed := utils.ContextKeyObjectPostResult.Get(ctx).(middlewares.PostObjectResult)
	first, last := strings.NewReader("--"+f.boundary+"\r\n\r\n"), strings.NewReader("\r\n--"+f.boundary+"--\r\n")
	file := &formFile{parts: multipart.NewReader(io.MultiReader(first, parsed.FileRdr, last), f.boundary)}
	if !utils.ContextKeyPublicBucket.IsSet(ctx) {
		policy, err := auth.ParsePOSTPolicyBase64(parsed.Fields["policy"])
		if err != nil {
			return err
		}
		in := auth.PostPolicyEvalInput{Bucket: ctx.Params("bucket"), Key: f.key, Fields: parsed.Fields}
		file.checkLength = func(length int64) error {
			in.ContentLength = length
			return policy.Evaluate(in)
		}
	}
	parsed.FileRdr = file
	utils.ContextKeyObjectPostResult.Set(ctx, parsed)
	return nil
}

// Length returns the number of bytes read.
func (f *formFile) Length() int64 { return f.length }

// Read returns io.EOF only if the rest of the form is valid.
func (f *formFile) Read(p []byte) (n int, _ error) {
	if f.file == nil && f.err == nil {
		f.file, f.err = f.parts.NextRawPart()
	}
	if f.err == nil {
		n, f.err = f.file.Read(p)
		if f.length += int64(n); f.err == io.EOF {
			f.err = f.readRest()
		}
	}
	if known, ok := errors.AsType[s3err.S3Error](f.err); ok {
		f.err = known
	} else if f.err != nil && f.err != io.EOF {
		f.err = s3err.GetAPIError(s3err.ErrMalformedPOSTRequest)
	}
	return n, f.err
}

// readRest discards the fields after the file, and returns io.EOF if the object can be stored without them.
func (f *formFile) readRest() error {
	if f.checkLength != nil {
		if err := f.checkLength(f.length); err != nil {
			return err
		}
	}
	for {
		p, err := f.parts.NextRawPart()
		if err != nil {
			return err
		}
		_, params, _ := mime.ParseMediaType(p.Header.Get("Content-Disposition"))
		name, file := params["name"], params["filename"]
		if file != "" && file != name || matches(effectiveFields, strings.ToLower(name)) {
			return invalidArgument("The form field %q follows the file. A form has one file, as its last field.", name)
		}
	}
}
