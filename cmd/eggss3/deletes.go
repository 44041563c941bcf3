package main

import (
	"encoding/xml"
	"fmt"
	"net/http"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
)

// maxDeletes is the number of keys in one DeleteObjects, as in S3.
const maxDeletes = 1000

// checkDeletes refuses a DeleteObjects with too many keys.
func checkDeletes(ctx fiber.Ctx, o *operation) error {
	var request struct{ Object []struct{} }
	if o.name != "DeleteObjects" || xml.Unmarshal(ctx.BodyRaw(), &request) != nil {
		return nil
	}
	if len(request.Object) > maxDeletes {
		return s3err.APIError{
			Code: "MalformedXML", HTTPStatusCode: http.StatusBadRequest,
			Description: fmt.Sprintf("One request can delete %d keys at most.", maxDeletes),
		}
	}
	return nil
}

// quietDeletes is a middleware that implements Quiet, with which DeleteObjects reports only errors.
func quietDeletes(ctx fiber.Ctx) error {
	err := ctx.Next()
	if err != nil || operationOf(ctx).name != "DeleteObjects" || ctx.Response().StatusCode() != http.StatusOK {
		return err
	}
	var request struct{ Quiet bool }
	if xml.Unmarshal(ctx.BodyRaw(), &request) != nil || !request.Quiet {
		return nil
	}
	var result s3response.DeleteResult
	if err := xml.Unmarshal(ctx.Response().Body(), &result); err != nil {
		return fmt.Errorf("decode the result of DeleteObjects: %w", err)
	}
	result.Deleted = nil
	body, err := xml.Marshal(result)
	if err != nil {
		return fmt.Errorf("encode the result of DeleteObjects: %w", err)
	}
	ctx.Response().Header.SetContentLength(len(xml.Header) + len(body))
	return ctx.Send(append([]byte(xml.Header), body...))
}
