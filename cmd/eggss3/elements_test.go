package main

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// nest returns content inside the elements of a path.
func nest(path, content string) string {
	for _, name := range slices.Backward(strings.Split(path, "/")) {
		content = "<" + name + ">" + content + "</" + name + ">"
	}
	return content
}

// TestElementsComplete: each subresource that can be put has its elements listed, and so has each checksum.
func TestElementsComplete(t *testing.T) {
	checkedElsewhere := []string{"lifecycle", "policy", "website"}
	for _, selectors := range subresources {
		for selector, methods := range selectors {
			isListed := requestElements[selector] != nil || slices.Contains(checkedElsewhere, selector)
			if strings.Contains(methods, http.MethodPut) && !isListed {
				t.Errorf("requestElements lacks %s", selector)
			}
		}
	}
	for _, a := range types.ChecksumAlgorithm("").Values() {
		if !slices.Contains(requestElements["CompleteMultipartUpload/Part"], "Checksum"+string(a)) {
			t.Errorf("requestElements lacks the checksum %s", a)
		}
	}
}

// testElements: event holds, and unknown elements in most documents, were accepted and dropped.
func (s *server) testElements(t *testing.T) {
	s.expect(t, 200, "PUT /xml"+withLocks+"\nx-amz-object-ownership: ObjectWriter", "")
	s.expect(t, 200, "PUT /xml/a", "")
	upload := "/xml/b?uploadId=" + s.expect(t, 200, "POST /xml/b?uploads", "").element("UploadId")
	etag := s.expect(t, 200, "PUT "+upload+"&partNumber=1", "x").header.Get("ETag")
	const tag = "<Tag><Key>k</Key><Value/></Tag><Tag><Key>l</Key><Value>v</Value>@</Tag>"
	// Each body is valid without its @, and with a neutral element there.
	for _, c := range []struct {
		request, body    string
		refused, neutral []string
	}{
		{
			"PUT /xml/a?retention",
			nest("Retention", "<Mode>GOVERNANCE</Mode><RetainUntilDate>2100-01-01T00:00:00Z</RetainUntilDate>@"),
			[]string{nest("EventHold", "ON"), nest("EventHoldDuration/Days", "1")},
			[]string{nest("EventHold", "OFF"), nest("EventHold", "")},
		},
		{
			"PUT /xml?object-lock",
			nest("ObjectLockConfiguration", nest("ObjectLockEnabled", "Enabled")+
				nest("Rule/DefaultRetention", "<Mode>GOVERNANCE</Mode><Days>1</Days>@")),
			[]string{nest("DefaultEventHold/Years", "1")},
			[]string{"<DefaultEventHold/>"},
		},
		{
			"PUT /xml?versioning", nest("VersioningConfiguration", "<Status>Enabled</Status>@"),
			[]string{nest("MFADelete", "Enabled"), nest("ExcludedPrefixes/Prefix", "a")},
			[]string{nest("MfaDelete", "Disabled"), nest("MFADelete", "Disabled"), nest("ExcludeFolders", "false")},
		},
		{request: "PUT /xml/a?legal-hold", body: nest("LegalHold", "<Status>ON</Status>@")},
		{request: "PUT /xml/a?tagging", body: nest("Tagging/TagSet", tag)},
		{request: "PUT /xml?tagging", body: nest("Tagging/TagSet", tag)},
		{request: "PUT /xml2", body: nest("CreateBucketConfiguration/Tags", tag)},
		{request: "POST /xml?delete", body: nest("Delete", "<Object><Key>c</Key></Object>@")},
		{request: "PUT /xml?cors", body: nest("CORSConfiguration/CORSRule",
			"<AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>*</AllowedOrigin>@")},
		{request: "PUT /xml?acl", body: strings.Replace(s.send(t, "GET /xml?acl", "").body, "</Grant>", "@</Grant>", 1)},
		{
			request: "PUT /xml/a?acl\nx-amz-acl: private", body: nest("AccessControlPolicy", "@"),
			refused: []string{nest("AccessControlList/Grant", "")},
		},
		{
			request: "PUT /xml?ownershipControls",
			body:    nest("OwnershipControls/Rule", nest("ObjectOwnership", "ObjectWriter")+"@"),
		},
		{
			request: "POST " + upload, neutral: []string{nest("Size", "1") + nest("LastModified", "2020-01-01T00:00:00Z")},
			body: nest("CompleteMultipartUpload/Part", nest("PartNumber", "1")+nest("ETag", etag)+"@"),
		},
	} {
		for _, element := range append(c.refused, "<Future>1</Future>", "<Future/>") {
			name := element[1:strings.IndexAny(element, "/>")]
			s.expect(t, 501, c.request, strings.Replace(c.body, "@", element, 1)).has(t, name, " /xml")
		}
		for _, element := range append(c.neutral, "\n  <!-- nothing -->\n") {
			if r := s.send(t, c.request, strings.Replace(c.body, "@", element, 1)); r.status >= 300 {
				t.Errorf("%q with %q: status %d: %s", c.request, element, r.status, r.body)
			}
		}
	}
	s.expect(t, 400, "POST /xml?delete", nest("Delete/Object", "<Key>c</Key><Key>d</Key>")).has(t, "Object/Key", "repeated")
}

// testEmptyElements: responses had empty elements that S3 omits, which clients took for values. Those that S3 sends
// stay, and so do the contents of objects and stored documents.
func (s *server) testEmptyElements(t *testing.T) {
	const content = "<a><b></b></a>"
	s.expect(t, 200, "PUT /omitted"+withLocks, "")
	s.expect(t, 200, "PUT /omitted/a"+governed+"\nx-amz-tagging: k=", content)
	s.expect(t, 200, "PUT /omitted/dir/", "")
	upload := "/omitted/b?uploadId=" + s.expect(t, 200, "POST /omitted/b?uploads", "").element("UploadId")
	s.expect(t, 200, "PUT "+upload+"&partNumber=1", "x")
	s.expect(t, 200, "PUT /omitted?lifecycle", nest("LifecycleConfiguration/Rule",
		"<ID>r</ID><Filter/><Status>Enabled</Status>"+nest("Expiration/Days", "1")))
	const attributes = "?attributes\nx-amz-object-attributes: ETag,Checksum,ObjectParts,StorageClass,ObjectSize"
	empty := regexp.MustCompile(`<(\w+)(?: xmlns="[^"]*")?></`)
	for _, c := range []struct{ request, body, want string }{
		{"GET /omitted/a?retention", "", ""},
		{"GET /omitted?object-lock", "", ""},
		{"GET /omitted?versioning", "", ""},
		{"GET /omitted?acl", "", ""},
		{"GET /", "", ""},
		{"GET /omitted", "", "Prefix Marker"},
		{"GET /omitted?list-type=2&fetch-owner=true&continuation-token=", "", "Prefix ContinuationToken"},
		{"GET /omitted?versions", "", "Prefix"},
		{"GET /omitted?uploads", "", "KeyMarker UploadIdMarker NextKeyMarker NextUploadIdMarker Prefix"},
		{"GET " + upload, "", ""},
		{"GET /omitted/a" + attributes, "", ""},
		{"GET /omitted/dir/" + attributes, "", ""},
		{"GET /omitted/a?tagging", "", "Value"},
		{"PUT /omitted/c\nx-amz-copy-source: omitted/a", "", ""},
		{"POST /omitted?delete", nest("Delete/Object/Key", "c"), ""},
		{"POST /omitted?delete", nest("Delete", nest("Quiet", "true")+nest("Object/Key", "c")), "DeleteResult"},
		{"GET /omitted?lifecycle", "", "Filter"},
		{"GET /omitted/a", "", "b"},
	} {
		var names []string
		body := s.expect(t, 200, c.request, c.body).body
		for _, m := range empty.FindAllStringSubmatch(body, -1) {
			names = append(names, m[1])
		}
		if got := strings.Join(names, " "); got != c.want || body == "" {
			t.Errorf("%q has the empty elements %q, want %q: %s", c.request, got, c.want, body)
		}
	}
}
