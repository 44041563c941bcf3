package main

import (
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// effectiveFields are the fields of a form that change the object or the response. Others may follow the file, as a
// submit button does.
var effectiveFields = []string{
	"acl", "cache-control", "content-*", "expires", "file", "key", "redirect", "success_action_*", "tagging", "x-amz-*",
}

// formFile is the file of a form. versitygw's reader would ignore all that follows the file.
type formFile struct {
	parts  *multipart.Reader // of the whole form
	fields int               // the number of unread parts before the file
	file   io.Reader         // nil until the first read
	empty  bool
	length int64
	err    error
}

// useFile replaces versitygw's reader of the file.
func (f *form) useFile(ctx fiber.Ctx) error {
	if f.file == nil {
		return s3err.GetAPIError(s3err.ErrMalformedPOSTRequest)
	}
	parsed := utils.ContextKeyObjectPostResult.Get(ctx).(middlewares.PostObjectResult)
	// The size is a limit. versitygw's is too low if a line of the file begins like the boundary.
	parsed.FileRdr, parsed.ProposedSize = f.file, int64(f.request.Header.ContentLength())
	if f.file.empty { // as that of a directory has to be
		parsed.ProposedSize = 0
	}
	utils.ContextKeyObjectPostResult.Set(ctx, parsed)
	return nil
}

// BufferedSize reports that the size is not known in advance.
func (f *formFile) BufferedSize() (int64, bool) { return 0, false }

// Length returns the number of bytes read.
func (f *formFile) Length() int64 { return f.length }

// Read returns io.EOF only if the rest of the form is valid.
func (f *formFile) Read(p []byte) (n int, _ error) {
	for ; f.fields >= 0 && f.err == nil; f.fields-- {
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
