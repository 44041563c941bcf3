package main

import (
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v3"
)

// resource is what the path of a request names.
type resource int

const (
	allBuckets resource = iota
	oneBucket
	oneObject
)

// Names of requests that are counted together.
const (
	settingsOf = "Settings" // reads and changes of ACLs, policies, tags and the like
	unknown    = "Unknown"
)

// operation is a kind of request. Its name is S3's, and the label of its metrics.
type operation struct {
	method   string
	of       resource
	selector string // the query parameter that distinguishes it from the method's default operation
	name     string
	params   []string // other query parameters that a write supports
	headers  []string // headers that a write supports in addition to writeHeaders
}

// Headers that only some operations support.
var (
	putConditions    = []string{"if-match", "if-none-match"}
	deleteConditions = []string{"if-match", "x-amz-if-match-last-modified-time", "x-amz-if-match-size"}
	bucketACLHeaders = []string{"x-amz-acl", "x-amz-grant-*"}
	lockHeaders      = []string{
		"x-amz-object-lock-legal-hold", "x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date",
	}
)

// operations lists the requests that are not for a subresource. The first match applies.
var operations = []operation{
	{"GET", oneBucket, "versions", "ListObjectVersions", nil, nil},
	{"GET", oneBucket, "uploads", "ListMultipartUploads", nil, nil},
	{"POST", oneBucket, "delete", "DeleteObjects", nil, nil},
	{"GET", oneObject, "uploadId", "ListParts", nil, nil},
	{"POST", oneObject, "uploadId", "CompleteMultipartUpload", nil, putConditions},
	{"POST", oneObject, "uploads", "CreateMultipartUpload", nil, lockHeaders},
	{"PUT", oneObject, "uploadId", "UploadPart", []string{"partNumber"}, []string{"x-amz-copy-source-range"}},
	{"PUT", oneObject, "partNumber", "UploadPart", nil, nil}, // versitygw reports the missing upload id
	{"DELETE", oneObject, "uploadId", "AbortMultipartUpload", nil, []string{"x-amz-if-match-initiated-time"}},
	{"GET", allBuckets, "", "ListBuckets", nil, nil},
	{"GET", oneBucket, "", "ListObjects", nil, nil},
	{"HEAD", oneBucket, "", "HeadBucket", nil, nil},
	{"PUT", oneBucket, "", "CreateBucket", nil, bucketACLHeaders},
	{"POST", oneBucket, "", "PostObject", nil, nil},
	{"DELETE", oneBucket, "", "DeleteBucket", nil, nil},
	{"GET", oneObject, "", "GetObject", nil, nil},
	{"HEAD", oneObject, "", "HeadObject", nil, nil},
	{"PUT", oneObject, "", "PutObject", []string{"x-amz-meta-*"}, slices.Concat(putConditions, lockHeaders)},
	{"DELETE", oneObject, "", "DeleteObject", []string{"versionId"}, deleteConditions},
}

// subresources lists the query parameters with which S3 addresses something other than the content of a bucket or an
// object, with the methods that have a route and need no further check. Without a route, versitygw would run
// the default operation: DELETE ?annotation would delete the object.
var subresources = map[resource]map[string]string{
	allBuckets: {"max-directory-buckets": ""},
	oneBucket: {
		"acl": "GET PUT", "cors": "GET PUT DELETE", "lifecycle": "GET PUT DELETE", "location": "GET",
		"object-lock": "GET PUT", "ownershipControls": "GET PUT DELETE", "policy": "GET PUT DELETE",
		"policyStatus": "GET", "tagging": "GET PUT DELETE", "versioning": "GET PUT", "website": "GET PUT DELETE",

		"abac": "", "accelerate": "", "analytics": "", "encryption": "", "intelligent-tiering": "", "inventory": "",
		"logging": "", "metadataAnnotationTable": "", "metadataConfiguration": "",
		"metadataInventoryTable": "", "metadataJournalTable": "", "metadataTable": "", "metrics": "",
		"notification": "", "publicAccessBlock": "", "replication": "", "requestPayment": "", "session": "",
	},
	oneObject: {
		"acl": "GET PUT", "attributes": "GET", "legal-hold": "GET PUT", "retention": "GET PUT",
		"tagging": "GET PUT DELETE",

		"annotation": "", "encryption": "", "renameObject": "", "restore": "", "select": "", "torrent": "",
	},
}

// operationKey is the key under which a request keeps its operation.
type operationKey struct{}

// identify returns a middleware that determines the operation for those that follow. domain is --domain.
func identify(domain string) fiber.Handler {
	return func(ctx fiber.Ctx) error {
		ctx.Locals(operationKey{}, classify(ctx, domain))
		return ctx.Next()
	}
}

// operationOf returns what identify has determined.
func operationOf(ctx fiber.Ctx) *operation { return ctx.Locals(operationKey{}).(*operation) }

// classify returns the operation of a request.
func classify(ctx fiber.Ctx, domain string) *operation {
	of, method, query := resourceOf(ctx, domain), ctx.Method(), ctx.Request().URI().QueryArgs()
	for name := range query.All() {
		if _, ok := subresources[of][string(name)]; !ok {
			continue
		}
		o := &operation{method: method, of: of, selector: string(name), name: settingsOf}
		if of == oneObject {
			o.params = []string{"versionId"}
		}
		if o.selector == "acl" {
			o.headers = bucketACLHeaders
		}
		return o
	}
	for i, o := range operations {
		if o.of == of && o.method == method && (o.selector == "" || query.Has(o.selector)) {
			return &operations[i]
		}
	}
	return &operation{method: method, of: of, name: unknown}
}

// resourceOf returns what a request names. It must agree with versitygw, which later decodes the path, takes the bucket
// from the host name, and ignores trailing slashes.
func resourceOf(ctx fiber.Ctx, domain string) resource {
	switch bucket, key := bucketAndKey(ctx, domain); {
	case strings.Trim(key, "/") != "":
		return oneObject
	case bucket != "":
		return oneBucket
	}
	return allBuckets
}

func bucketAndKey(ctx fiber.Ctx, domain string) (bucket, key string) {
	path, _ := url.PathUnescape(string(ctx.Request().URI().PathOriginal())) // versitygw refuses an invalid path
	path = strings.TrimPrefix(path, "/")
	if bucket := hostBucket(ctx, domain); bucket != "" {
		return bucket, path
	}
	bucket, key, _ = strings.Cut(path, "/")
	return bucket, key
}

// hostBucket returns the bucket in the host name of a virtual-hosted-style request, or "".
func hostBucket(ctx fiber.Ctx, domain string) string {
	bucket, _, ok := strings.Cut(string(ctx.Request().Host()), "."+domain)
	if domain == "" || !ok {
		return ""
	}
	return bucket
}
