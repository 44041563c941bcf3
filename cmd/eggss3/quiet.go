package main

import (
	"encoding/xml"
	"fmt"
	"net/http"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3response"
)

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
