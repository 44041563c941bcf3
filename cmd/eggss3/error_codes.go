package main

import (
	"bytes"
	"net/http"
	"regexp"

	"github.com/gofiber/fiber/v3"
)

// specificCodes name the invalid part of a request, as Ceph's gateway does, where versitygw sends a general code. The
// status stays 400.
var specificCodes = map[string]*regexp.Regexp{
	"BadDigest":              regexp.MustCompile(`<Message>Value for x-amz-checksum-(crc|sha|md5|xxh)\w* header`),
	"InvalidRange":           regexp.MustCompile(`<Message>Range specified is not valid for source object`),
	"InvalidRetentionPeriod": regexp.MustCompile(`<Message>Default retention period `),
	"InvalidTag":             regexp.MustCompile(`<Message>Object tags cannot be greater than`),
}

var errorCode = regexp.MustCompile(`<Code>\w+</Code>`)

// specifyErrorCode is a middleware that applies specificCodes.
func specifyErrorCode(ctx fiber.Ctx) error {
	err := ctx.Next()
	if err != nil || ctx.Response().StatusCode() != http.StatusBadRequest {
		return err
	}
	for code, message := range specificCodes {
		if body := ctx.Response().Body(); message.Match(body) {
			body = bytes.Replace(body, errorCode.Find(body), []byte("<Code>"+code+"</Code>"), 1)
			ctx.Response().Header.SetContentLength(len(body))
			return ctx.Send(body)
		}
	}
	return nil
}
