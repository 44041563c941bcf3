package main

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3err"
)

// xml.Unmarshal drops unknown elements, and the SDK's types have fields that the gateway never reads. So the XML of a
// request may have only the elements that are listed here, which also covers future additions to S3.
var (
	// requestElements has the children that an element may have, by its path. A path begins with the result of
	// documentKind instead of the root element. Package lifecycle checks its own documents.
	requestElements = map[string][]string{
		"CompleteMultipartUpload": {"Part"},
		"CompleteMultipartUpload/Part": {
			"PartNumber", "ETag", "ChecksumCRC32", "ChecksumCRC32C", "ChecksumCRC64NVME", "ChecksumMD5", "ChecksumSHA1",
			"ChecksumSHA256", "ChecksumSHA512", "ChecksumXXHASH3", "ChecksumXXHASH64", "ChecksumXXHASH128",
			"LastModified", "Size", // they ask for nothing: a client may send back what ListParts has returned
		},
		"CreateBucket":          {"LocationConstraint", "Tags"},
		"CreateBucket/Tags":     {"Tag"},
		"CreateBucket/Tags/Tag": {"Key", "Value"},
		"DeleteObjects":         {"Object", "Quiet"},
		"DeleteObjects/Object":  {"Key", "VersionId", "ETag", "LastModifiedTime", "Size"},

		"acl":                                 {"Owner", "AccessControlList"},
		"acl/Owner":                           {"ID", "DisplayName"},
		"acl/AccessControlList":               {"Grant"},
		"acl/AccessControlList/Grant":         {"Grantee", "Permission"},
		"acl/AccessControlList/Grant/Grantee": {"ID", "DisplayName", "EmailAddress", "URI", "Type"},
		cannedObjectACL:                       {},

		"cors":          {"CORSRule"},
		"cors/CORSRule": {"ID", "AllowedHeader", "AllowedMethod", "AllowedOrigin", "ExposeHeader", "MaxAgeSeconds"},

		"legal-hold":                        {"Status"},
		"object-lock":                       {"ObjectLockEnabled", "Rule"},
		"object-lock/Rule":                  {"DefaultRetention"},
		"object-lock/Rule/DefaultRetention": {"Mode", "Days", "Years"},
		"ownershipControls":                 {"Rule"},
		"ownershipControls/Rule":            {"ObjectOwnership"},
		"retention":                         {"Mode", "RetainUntilDate"},
		"tagging":                           {"TagSet"},
		"tagging/TagSet":                    {"Tag"},
		"tagging/TagSet/Tag":                {"Key", "Value"},
		"versioning":                        {"Status"},
	}
	// neutralElements belong to features that the gateway lacks. They may be empty, or have the text that turns the
	// feature off. Other elements may not even be empty: in S3, that can turn a feature on.
	neutralElements = map[string]string{
		"object-lock/Rule/DefaultRetention/DefaultEventHold": "",

		"retention/EventHold": "OFF", "retention/EventHoldDuration": "", "versioning/MfaDelete": "Disabled",
		"versioning/MFADelete": "Disabled", "versioning/ExcludeFolders": "false", // in MinIO's dialect
	}
	// listElements may be repeated. Of any other element, only the last one would count.
	listElements = []string{
		"AllowedHeader", "AllowedMethod", "AllowedOrigin", "CORSRule", "ExposeHeader", "Grant", "Object", "Part", "Tag",
	}
)

// cannedObjectACL is the kind of document that accompanies a canned ACL in a PutObjectAcl. versitygw never reads it.
const cannedObjectACL = "canned-acl"

// documentKind returns the key in requestElements for the body of a write: its operation or its subresource.
func documentKind(ctx fiber.Ctx, o *operation) string {
	switch {
	case o.name != settingsOf:
		return o.name
	case o.of == oneObject && o.selector == "acl" && hasCannedACL(ctx):
		return cannedObjectACL
	}
	return o.selector
}

// checkElements refuses a write whose XML has an element that would be ignored. versitygw refuses invalid XML.
func checkElements(ctx fiber.Ctx, o *operation) error {
	kind := documentKind(ctx, o)
	if requestElements[kind] == nil {
		return nil
	}
	request := o.method + " " + string(ctx.Request().URI().PathOriginal())
	if o.selector != "" {
		request += "?" + o.selector
	}
	d := xml.NewDecoder(bytes.NewReader(ctx.BodyRaw()))
	for token, err := d.Token(); err == nil; token, err = d.Token() {
		if _, isRoot := token.(xml.StartElement); isRoot {
			return checkElement(d, kind, request)
		}
	}
	return nil
}

// checkElement reads the content of the element at path. request names the request in errors.
func checkElement(d *xml.Decoder, path, request string) error {
	var seen []string
	off, isNeutral := neutralElements[path]
	for token, err := d.Token(); err == nil; token, err = d.Token() {
		switch t := token.(type) {
		case xml.EndElement:
			return nil
		case xml.CharData:
			if text := string(bytes.TrimSpace(t)); isNeutral && text != "" && text != off {
				return notImplemented("this value of the element %s in %s", belowRoot(path), request)
			}
		case xml.StartElement:
			name, child := t.Name.Local, path+"/"+t.Name.Local
			if _, neutral := neutralElements[child]; !neutral && !slices.Contains(requestElements[path], name) {
				return notImplemented("the element %s in %s", belowRoot(child), request)
			}
			if slices.Contains(seen, name) {
				return s3err.APIError{
					Code: "MalformedXML", HTTPStatusCode: http.StatusBadRequest,
					Description: fmt.Sprintf("The element %s is repeated in %s.", belowRoot(child), request),
				}
			}
			if !slices.Contains(listElements, name) {
				seen = append(seen, name)
			}
			if err := checkElement(d, child, request); err != nil {
				return err
			}
		}
	}
	return nil
}

func belowRoot(path string) string { return path[strings.Index(path, "/")+1:] }
