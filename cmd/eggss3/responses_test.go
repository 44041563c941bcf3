package main

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

func (r reply) has(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(r.body, text) {
			t.Errorf("no %s in %s", text, r.body)
		}
	}
}

func (r reply) element(name string) string {
	return regexp.MustCompile("<" + name + ">(.*?)</").FindStringSubmatch(r.body)[1]
}

// testOwner: any policy locked out the owner of its bucket.
func (s *server) testOwner(t *testing.T) {
	owner, guest := s.addUser(t, "owner"), s.addUser(t, "guest")
	statement := func(effect, who, action, resource string) string {
		return fmt.Sprintf(`{"Effect":%q,"Principal":%q,"Action":%q,"Resource":"arn:aws:s3:::owned%s"}`,
			effect, who, action, resource)
	}
	policy := `{"Statement":[` + strings.Join([]string{
		statement("Allow", "guest", "s3:GetObject", "/*"), statement("Allow", "guest", "s3:PutObject", "/up/guest"),
		statement("Deny", "*", "s3:PutObject", "/up/denied"), statement("Deny", "*", "s3:DeleteBucketPolicy", ""),
	}, ",") + "]}"
	owner.expect(t, 200, "PUT /owned", "")
	owner.expect(t, 204, "PUT /owned?policy", policy)
	owner.expect(t, 200, "PUT /owned/a", "")
	owner.expect(t, 200, "GET /owned", "")
	owner.expect(t, 403, "PUT /owned/up/denied", "")
	if got := owner.expect(t, 200, "GET /owned?policy", "").body; got != policy {
		t.Errorf("the policy is %s", got)
	}
	guest.expect(t, 200, "GET /owned/a", "")
	for _, request := range []string{"PUT /owned/a", "GET /owned", "DELETE /owned?policy", "DELETE /owned?lifecycle"} {
		guest.expect(t, 403, request, "")
	}
	for _, x := range []struct {
		by     *server
		key    string
		status int
	}{{owner, "up/a", 204}, {owner, "up/denied", 403}, {guest, "up/guest", 204}, {guest, "up/a", 403}} {
		if r := s.post(t, "owned", signedForm(x.by.access, testSecret, "owned", x.key, time.Hour)...); r.status != x.status {
			t.Errorf("a form of %s for %s: status %d, want %d", x.by.access, x.key, r.status, x.status)
		}
	}
	owner.expect(t, 204, "DELETE /owned?policy", "")
	guest.expect(t, 403, "GET /owned/a", "")
}

// testEncoding: with encoding-type=url, clients decoded keys that were not encoded.
func (s *server) testEncoding(t *testing.T) {
	const odd, encoded = "a%2B%20%25%01%E4", "a%2B+%25%01%E4"
	s.expect(t, 200, "PUT /odd", "")
	for _, key := range []string{odd, odd + "2/b"} {
		s.expect(t, 200, "PUT /odd/"+key, "")
		s.expect(t, 200, "POST /odd/"+key+"?uploads", "")
	}
	for _, list := range []string{"", "list-type=2&", "versions&", "uploads&"} {
		s.expect(t, 200, "GET /odd?"+list+"encoding-type=url&delimiter=/", "").has(t, "<Key>"+encoded+"</Key>",
			"<Prefix>"+encoded+"2/</Prefix>", "<Prefix></Prefix>", "<EncodingType>url</EncodingType>")
		s.expect(t, 200, "GET /odd?"+list, "").has(t, "<Key>a+ %")
		s.expect(t, 400, "GET /odd?"+list+"encoding-type=base64", "")
	}
	s.expect(t, 200, "GET /odd?encoding-type=url&prefix=a%2B%20", "").has(t, "<Prefix>a+ </Prefix>", encoded)
	s.expect(t, 200, "GET /odd?encoding-type=url&prefix=a%2B%20&list-type=2", "").has(t, "<Prefix>a%2B+</Prefix>")
}

// testOddMarker: a list goes on after a key that XML cannot represent.
func (s *server) testOddMarker(t *testing.T) {
	s.expect(t, 200, "PUT /markers", "")
	bucket, err := s.w.Client().Walk(t.Context(), "/markers")
	require.NoError(t, err)
	for _, name := range []string{"a\xc0", "a\xc3\xa9"} { // the second sorts before the replacement character
		memcluster.Put(t, s.w.Client(), bucket.ID, name, 1)
	}
	for _, query := range []string{"", "&encoding-type=url", "&delimiter=%2F"} {
		marker := s.expect(t, 200, "GET /markers?max-keys=1"+query, "").element("NextMarker")
		next := s.expect(t, 200, "GET /markers?marker="+url.QueryEscape(marker), "")
		if got := next.element("Key"); got != "aé" {
			t.Errorf("with %q, the marker %q is followed by %q", query, marker, got)
		}
	}
}

// testErrorHeaders: status 304 had no ETag, a delete marker was not named, and a copy could end with status 304.
func (s *server) testErrorHeaders(t *testing.T) {
	s.expect(t, 200, "PUT /kept", "")
	s.expect(t, 200, "PUT /kept?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	etag := s.expect(t, 200, "PUT /kept/a\nCache-Control: max-age=60", "a").header.Get("ETag")
	s.expect(t, 412, "PUT /kept/b\nx-amz-copy-source: kept/a\nx-amz-copy-source-if-none-match: "+etag, "")
	h := s.expect(t, 304, "GET /kept/a\nIf-None-Match: "+etag, "").header
	if h.Get("ETag") != etag || h.Get("Cache-Control") != "max-age=60" {
		t.Errorf("status 304 has the headers %v", h)
	}
	marker := s.expect(t, 204, "DELETE /kept/a", "").header.Get("x-amz-version-id")
	for request, status := range map[string]int{"GET /kept/a": 404, "HEAD /kept/a?versionId=" + marker: 405} {
		if h := s.expect(t, status, request, "").header; h.Get("x-amz-delete-marker") != "true" ||
			h.Get("x-amz-version-id") != marker {
			t.Errorf("%s has the headers %v", request, h)
		}
	}
	if got := s.expect(t, 404, "GET /kept/never", "").header.Get("x-amz-delete-marker"); got != "" {
		t.Errorf("a key that never existed has x-amz-delete-marker: %s", got)
	}
}

// testParts: GetObjectAttributes lists parts, and a read of one has its checksum.
func (s *server) testParts(t *testing.T) {
	id := s.expect(t, 200, "POST /bkt/parts?uploads\nx-amz-checksum-algorithm: CRC32\nx-amz-checksum-type: FULL_OBJECT",
		"").element("UploadId")
	var parts string
	var sums []string
	for i, body := range []string{strings.Repeat("a", 5<<20), "end"} {
		h := s.expect(t, 200, fmt.Sprintf("PUT /bkt/parts?uploadId=%s&partNumber=%d", id, i+1), body).header
		sums = append(sums, h.Get("x-amz-checksum-crc32"))
		parts += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag><ChecksumCRC32>%s</ChecksumCRC32></Part>",
			i+1, h.Get("ETag"), sums[i])
	}
	s.expect(t, 200, "POST /bkt/parts?uploadId="+id, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>")
	const attributes = "GET /bkt/parts?attributes\nx-amz-object-attributes: ObjectParts\n"
	s.expect(t, 200, attributes+"x-amz-max-parts: 1", "").has(t, "<PartsCount>2<", "<IsTruncated>true<",
		"<NextPartNumberMarker>1<", "<Size>5242880<", "<ChecksumCRC32>"+sums[0]+"<")
	s.expect(t, 200, attributes+"x-amz-part-number-marker: 1", "").has(t, "<IsTruncated>false<", "<Size>3<")
	r := s.expect(t, 206, "GET /bkt/parts?partNumber=2\nx-amz-checksum-mode: ENABLED", "")
	if r.body != "end" || r.header.Get("x-amz-checksum-crc32") != sums[1] || r.header.Get("x-amz-mp-parts-count") != "2" {
		t.Errorf("part 2 is %.10q with %v", r.body, r.header)
	}
}

func (s *server) testLifecycle(t *testing.T) {
	const rule = "<Rule><ID>a</ID><Prefix>b</Prefix><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
	s.expect(t, 404, "GET /bkt?lifecycle", "").has(t, "NoSuchLifecycleConfiguration")
	s.expect(t, 200, "PUT /?lifecycle\nHost: bkt.s3.test", "<LifecycleConfiguration>"+rule+"</LifecycleConfiguration>")
	s.expect(t, 400, "PUT /bkt?lifecycle", "<LifecycleConfiguration/>")
	if r := roundTrip(t, s.newRequest(t, "DELETE /bkt?lifecycle", "")); r.status != http.StatusForbidden {
		t.Errorf("without a signature: status %d", r.status)
	}
	s.expect(t, 200, "GET /bkt?lifecycle", "").has(t, rule)
	s.expect(t, 204, "DELETE /bkt?lifecycle", "")
	s.expect(t, 404, "GET /bkt?lifecycle", "")
	s.expect(t, 404, "GET /missing?lifecycle", "").has(t, "NoSuchBucket")
}

// testTransitionMinimum: Terraform waits until this header of a lifecycle configuration reads back as it was put.
func (s *server) testTransitionMinimum(t *testing.T) {
	const (
		header = "x-amz-transition-default-minimum-object-size"
		rules  = "<LifecycleConfiguration><Rule><Status>Disabled</Status><Expiration><Days>1</Days></Expiration></Rule>" +
			"</LifecycleConfiguration>"
	)
	for _, x := range []struct{ sent, want string }{
		{"\n" + header + ": varies_by_storage_class", "varies_by_storage_class"},
		{"", "all_storage_classes_128K"},
	} {
		s.expect(t, 200, "PUT /bkt?lifecycle"+x.sent, rules).hasHeader(t, header, x.want)
		s.expect(t, 200, "GET /bkt?lifecycle", "").hasHeader(t, header, x.want)
	}
	s.expect(t, 400, "PUT /bkt?lifecycle\n"+header+": other", rules)
}

// testRequestIDs: responses with headers of their own had each id twice.
func (s *server) testRequestIDs(t *testing.T) {
	for _, request := range []string{"PUT /bkt/ids", "GET /bkt/ids", "HEAD /bkt", "GET /bkt", "GET /bkt/none"} {
		if h := s.send(t, request, "").header; len(h.Values("x-amz-request-id")) != 1 || len(h.Values("x-amz-id-2")) != 1 {
			t.Errorf("%s has the headers %v", request, h)
		}
	}
}

// TestReadiness: /readyz said "ready" while every request was refused, and a moment before a request's slot was
// free.
func TestReadiness(t *testing.T) {
	monitor := freeAddress(t)
	s := startServer(t, "--http", monitor, "--max-requests", "1")
	isReady := func() bool { return get(t, "http://"+monitor+"/readyz") == "ready\n" }
	c, err := net.Dial("tcp", s.listen)
	require.NoError(t, err)
	defer c.Close()
	fmt.Fprint(c, "POST /bkt HTTP/1.1\r\nHost: h\r\nContent-Length: 99999\r\n",
		"Content-Type: multipart/form-data; boundary=b\r\n\r\n--b\r\nA: ", strings.Repeat("a", 9000))
	wait.Until(t, "the gateway is not ready", func() bool { return !isReady() })
	s.expect(t, 503, "GET /", "").has(t, "<Code>SlowDown<")
	c.Close()
	wait.Until(t, "the gateway is ready", isReady)
	s.expect(t, 200, "GET /", "")
}

// testETagConditions: If-Match: * failed for an object that exists, and If-None-Match took only *.
func (s *server) testETagConditions(t *testing.T) {
	s.expect(t, 404, "PUT /bkt/cond\nIf-Match: *", "")
	etag := s.expect(t, 200, "PUT /bkt/cond\nIf-None-Match: other", "").header.Get("ETag")
	s.expect(t, 412, "PUT /bkt/cond\nIf-None-Match: "+etag, "")
	if r := s.complete(t, "/bkt/cond", "", "\nIf-None-Match: "+etag); r.status != 412 {
		t.Errorf("status %d", r.status)
	}
	s.expect(t, 200, "PUT /bkt/cond\nIf-Match: *", "new")
	s.expect(t, 200, "PUT /bkt/cond\nIf-None-Match: "+etag, "")
}

// testIfRange: a download that is resumed after the object was replaced gets all of the new object.
func (s *server) testIfRange(t *testing.T) {
	old := s.expect(t, 200, "PUT /bkt/resumed", "a longer object").header.Get("ETag")
	s.expect(t, 200, "PUT /bkt/resumed", "abcdef")
	current := s.expect(t, 200, "HEAD /bkt/resumed", "").header
	for _, c := range []struct {
		bytes, ifRange string
		status         int
		body           string
	}{
		{"4-", current.Get("ETag"), 206, "ef"},
		{"4-", current.Get("Last-Modified"), 206, "ef"},
		{"4-", old, 200, "abcdef"},
		{"10-", old, 200, "abcdef"},
		{"4-", "W/" + current.Get("ETag"), 200, "abcdef"},
		{"4-", "Mon, 01 Jan 2001 00:00:00 GMT", 200, "abcdef"},
	} {
		request := "GET /bkt/resumed\nRange: bytes=" + c.bytes + "\nIf-Range: " + c.ifRange
		if got := s.expect(t, c.status, request, "").body; got != c.body {
			t.Errorf("%q: got %q, want %q", request, got, c.body)
		}
	}
}

// testObjectDetails covers the ACL of an object, the order of its tags, and the limit of DeleteObjects.
func (s *server) testObjectDetails(t *testing.T) {
	s.expect(t, 200, "PUT /bkt/details\nx-amz-tagging: e=&d=&c=&b=&a=", "")
	s.expect(t, 200, "GET /bkt/details?acl", "").has(t, "<Owner><ID>ann</ID>", "<Permission>FULL_CONTROL</Permission>")
	s.expect(t, 404, "GET /bkt/none?acl", "")
	s.expect(t, 200, "PUT /bkt/details?acl\nx-amz-acl: private", "")
	s.expect(t, 501, "PUT /bkt/details?acl\nx-amz-acl: public-read", "")
	s.expect(t, 501, "PUT /bkt/details?acl", "<AccessControlPolicy/>")
	s.expect(t, 200, "GET /bkt/details?tagging", "").has(t, "<Tag><Key>"+
		strings.Join([]string{"a", "b", "c", "d", "e"}, "</Key><Value></Value></Tag><Tag><Key>"))
	s.expect(t, 400, "POST /bkt?delete", nest("Delete", strings.Repeat(nest("Object/Key", "details"), 1001))).
		has(t, "MalformedXML")
	s.expect(t, 200, "HEAD /bkt/details", "")
}

// testPublicBucket: a bucket is public only if its creator asks for that.
func (s *server) testPublicBucket(t *testing.T) {
	s.expect(t, 400, "PUT /public\nx-amz-acl: public-read\nx-amz-object-ownership: BucketOwnerEnforced", "")
	if r := roundTrip(t, s.newRequest(t, "PUT /public\nx-amz-acl: public-read", "")); r.status != http.StatusForbidden {
		t.Errorf("a bucket without a signature: status %d", r.status)
	}
	s.expect(t, 200, "PUT /public\nx-amz-acl: public-read", "")
	for request, want := range map[string]int{"GET /public": 200, "PUT /public/a": 403, "GET /bkt": 403} {
		if r := roundTrip(t, s.newRequest(t, request, "")); r.status != want {
			t.Errorf("%s without a signature: status %d, want %d", request, r.status, want)
		}
	}
}

// testErrorCodes: the codes of malformed requests are those of S3 and of earlier releases.
func (s *server) testErrorCodes(t *testing.T) {
	s.expect(t, 400, "PUT /bkt/codes\nx-amz-checksum-sha256: x", "").has(t, "<Code>InvalidRequest<")
	s.expect(t, 200, "PUT /bkt/codes", "x")
	var tags string
	for i := range 11 {
		tags += fmt.Sprintf("<Tag><Key>k%d</Key><Value/></Tag>", i)
	}
	s.expect(t, 400, "PUT /bkt/codes?tagging", nest("Tagging/TagSet", tags)).has(t, "<Code>BadRequest<")
	s.expect(t, 400, "PUT /bkt?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"+
		"<DefaultRetention><Mode>GOVERNANCE</Mode><Days>0</Days></DefaultRetention></Rule></ObjectLockConfiguration>").
		has(t, "<Code>InvalidRetentionPeriod<")
	s.expect(t, 400, "GET /bkt?versions&version-id-marker=null", "").has(t, "<Code>InvalidArgument<")
}
