package main

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"eggsfs/internal/testing/require"
)

// reply is a response of the gateway.
type reply struct {
	status int
	header http.Header
	body   string
}

// newRequest parses "METHOD /path", followed by lines with a header each.
func (s *server) newRequest(t *testing.T, request, body string) *http.Request {
	t.Helper()
	lines := strings.Split(request, "\n")
	method, path, _ := strings.Cut(lines[0], " ")
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.listen+path, strings.NewReader(body))
	require.NoError(t, err)
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ":")
		if value = strings.TrimSpace(value); name == "Host" {
			r.Host = value
		} else {
			r.Header.Add(name, value)
		}
	}
	return r
}

// send signs and sends a request.
func (s *server) send(t *testing.T, request, body string) reply {
	t.Helper()
	r, sum := s.newRequest(t, request, body), md5.Sum([]byte(body))
	r.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
	require.NoError(t, signer.SignHTTP(t.Context(), key, r, "UNSIGNED-PAYLOAD", "s3", cmp.Or(s.region, legacyRegion), time.Now()))
	return roundTrip(t, r)
}

func roundTrip(t *testing.T, r *http.Request) reply {
	t.Helper()
	r.Close = true
	response, err := http.DefaultTransport.RoundTrip(r)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return reply{response.StatusCode, response.Header, string(body)}
}

// expect sends a request and checks its status.
func (s *server) expect(t *testing.T, status int, request, body string) reply {
	t.Helper()
	r := s.send(t, request, body)
	if r.status != status {
		t.Errorf("%q: status %d, want %d: %s", request, r.status, status, r.body)
	}
	return r
}

// TestRequests: nothing in a request is ignored. The subtests share a gateway.
func TestRequests(t *testing.T) {
	s := startServer(t, "--domain", "s3.test")
	s.expect(t, 200, "PUT /bkt", "")
	t.Run("refused", s.testRefused)
	t.Run("accepted", s.testAccepted)
	t.Run("copy conditions", s.testCopyConditions)
	t.Run("forms", s.testForms)
	t.Run("quiet", s.testQuiet)
	t.Run("URLs v2", s.testURLsV2)
	t.Run("forms v2", s.testFormsV2)
	t.Run("owner", s.testOwner)
	t.Run("policy elements", s.testPolicyElements)
	t.Run("policy variables", s.testPolicyVariables)
	t.Run("empty prefix", s.testEmptyPrefix)
	t.Run("size of a policy", s.testPolicySize)
	t.Run("statements of a key", s.testStatementsOfKey)
	t.Run("elements", s.testElements)
	t.Run("empty elements", s.testEmptyElements)
	t.Run("last chunk", s.testLastChunk)
	t.Run("encoding", s.testEncoding)
	t.Run("error headers", s.testErrorHeaders)
	t.Run("odd marker", s.testOddMarker)
	t.Run("parts", s.testParts)
	t.Run("lifecycle", s.testLifecycle)
	t.Run("headers v2", s.testHeadersV2)
	t.Run("fields with file names", s.testFieldsWithFilenames)
	t.Run("fields after the file", s.testFieldsAfterFile)
	t.Run("ETag conditions", s.testETagConditions)
	t.Run("If-Range", s.testIfRange)
	t.Run("object details", s.testObjectDetails)
	t.Run("object lock", s.testObjectLock)
	t.Run("public bucket", s.testPublicBucket)
	t.Run("chunked", s.testChunked)
	t.Run("presigned hash", s.testPresignedHash)
	t.Run("truncated settings", s.testTruncatedSettings)
	t.Run("error codes", s.testErrorCodes)
	t.Run("copy access", s.testCopyAccess)
	t.Run("copy of odd keys", s.testCopyOfOddKeys)
	t.Run("anonymous versions", s.testAnonymousVersions)
	t.Run("private objects", s.testPrivateObjects)
	t.Run("bucket grants", s.testBucketGrants)
	t.Run("recreated bucket", s.testRecreatedBucket)
	t.Run("version headers", s.testVersionHeaders)
	t.Run("transition minimum", s.testTransitionMinimum)
	t.Run("request ids", s.testRequestIDs)
}

// testRefused: these requests succeeded without their effect, and most of them replaced or deleted something.
func (s *server) testRefused(t *testing.T) {
	const copying = "PUT /bkt/a\nx-amz-copy-source: bkt/source\n"
	s.expect(t, 200, "PUT /bkt/source", "source")
	for status, requests := range map[int][]string{
		501: {
			"PUT /bkt/a?annotation&annotationName=n", "DELETE /bkt/a?annotation", "GET /bkt/a?annotation",
			"PUT /bkt/a?encryption", "PUT /bkt/a?renameObject", "GET /bkt/a?torrent", "DELETE /bkt/a?acl",
			"DELETE /bkt/a?retention", "PUT /bkt/a?attributes", "PUT /bkt/a?future", "DELETE /bkt/a?future=1",
			"PUT /bkt/a?versionId=1", "DELETE /bkt/a?partNumber=1", "DELETE /bkt/a?uploads", "PUT /bkt/a?policy",
			"DELETE /bkt/a?tagging&acl", "DELETE /bkt%2Fa?policy", "DELETE /a?policy\nHost: bkt.s3.test",
			"DELETE /empty?metadataConfiguration", "DELETE /empty?versioning", "DELETE /empty/?versionId=1",
			"DELETE /?acl\nHost: empty.s3.test", "PUT /new?abac", "GET /bkt?metadataTable", "GET /bkt?future",
			"GET /?bucket-region=eu-west-1", "PUT /bkt?encryption", "GET //?future\nHost: bkt.s3.test",

			"PUT /bkt/a\nx-amz-server-side-encryption: AES256", "PUT /bkt/a?x-amz-server-side-encryption=AES256",
			"POST /bkt/a?uploads\nx-amz-server-side-encryption: aws:kms",
			"PUT /bkt/a\nx-amz-server-side-encryption-customer-key: k",
			"GET /bkt/a\nx-amz-server-side-encryption-customer-key: k",
			copying + "x-amz-copy-source-server-side-encryption-customer-key: k",

			"PUT /bkt/a\nx-amz-write-offset-bytes: 3", "PUT /bkt/a\nContent-Range: bytes 3-5/6",
			"PUT /bkt/a\nx-amz-storage-class: GLACIER", "PUT /bkt/a\nx-amz-acl: public-read",
			"PUT /bkt/a\nx-amz-grant-read: id=bob", "PUT /bkt/a\nx-amz-object-lock-event-hold: ON",
			"PUT /bkt/a\nx-amz-future: 1", "DELETE /bkt/a\nx-amz-mfa: 1 2", "PUT /bkt/a?x-amz-tagging=a%3Db",
			"PUT /bkt/a?x-amz-copy-source=bkt%2Fsource", "GET /bkt/a?x-amz-expected-bucket-owner=bob",
			copying + "x-amz-copy-source-range: bytes=0-1", copying + "x-amz-copy-source-if-future: 1",

			"DELETE /bkt/a\nIf-None-Match: *", "PUT /bkt/a\nIf-Unmodified-Since: Mon, 01 Jan 2001 00:00:00 GMT",
			"POST /bkt/a?uploads\nIf-None-Match: *", "DELETE /bkt/a?tagging\nIf-Match: x", "DELETE /empty\nIf-Match: x",
			"PUT /bkt/a\nIf-None-Match: \"x\", \"y\"", "PUT /bkt/a\nIf-None-Match: W/\"x\"",
			"PUT /bkt/a\nIf-None-Match: x\nIf-None-Match: *", copying + "x-amz-copy-source-if-none-match: x, y",
		},
		400: {
			"DELETE /empty//", "PUT /bkt/a\nx-amz-copy-source:", "PUT /bkt/a\nIf-Match: \"\"",
			"DELETE /bkt/a\nx-amz-if-match-size: three", copying + "x-amz-copy-source-if-unmodified-since: never",
			"DELETE /bkt/a\nx-amz-if-match-last-modified-time: never",
			"PUT /bkt/a\nx-amz-object-lock-legal-hold: ON", "PUT /bkt/a\nx-amz-checksum-crc32: AAAAAQ==",
			"PUT /bkt/a\nx-amz-checksum-future: AAAA", "DELETE /bkt/a?versionId=", "DELETE /bkt/a?tagging&versionId",
			"DELETE //\nHost: empty.s3.test", "DELETE /%2F\nHost: empty.s3.test",
		},
		412: {"DELETE /bkt/a\nx-amz-if-match-last-modified-time: Fri, 01 Jan 2100 00:00:00 GMT"},
		403: {"PUT /bkt/a\nx-amz-expected-bucket-owner: bob", copying + "x-amz-source-expected-bucket-owner: bob"},
	} {
		for _, request := range requests {
			if s.send(t, "GET /bkt/a", "").body != "old" {
				s.expect(t, 200, "PUT /bkt/a", "old")
			}
			s.send(t, "PUT /empty", "")
			s.expect(t, status, request, "")
			if s.send(t, "GET /bkt/a", "").body != "old" || s.send(t, "HEAD /empty", "").status != 200 {
				t.Errorf("%q destroyed data", request)
			}
		}
	}
	s.expect(t, 501, "POST /bkt?delete", "<Delete><Object><Key>a</Key><IfFuture>1</IfFuture></Object></Delete>")
	s.expect(t, 501, "PUT /empty?versioning",
		"<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Enabled</MfaDelete></VersioningConfiguration>")
	s.expect(t, 501, "PUT /new",
		"<CreateBucketConfiguration><Bucket><Type>Directory</Type></Bucket></CreateBucketConfiguration>")
	s.expect(t, 501, "PUT /empty?website",
		"<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>")
}

// testAccepted: what clients send by default is not refused.
func (s *server) testAccepted(t *testing.T) {
	for _, request := range []string{
		"PUT /bkt/b?x-id=PutObject\nx-amz-acl: private\nx-amz-storage-class: STANDARD\nx-amz-api-version: 2006-03-01",
		"PUT /bkt/b\nx-amz-acl: bucket-owner-full-control\nx-amz-user-agent: js\nx-amz-storage-class:\nX-Proxy: 1",
		"PUT /bkt/b?x-amz-acl=private&x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32",
		"PUT /bkt/b?x-amz-tagging=a%3Db&Content-Type=text%2Fplain\nx-amz-tagging: a=b",
		"PUT /b\nHost: bkt.s3.test\nIf-Match: d41d8cd98f00b204e9800998ecf8427e",
		"GET /bkt/b?v=2&nocache&session=1&response-content-type=text%2Fplain", "HEAD /bkt/b?_=1700000000",
		"GET /bkt/b?tagging", "GET /bkt/?location", "GET /?bucket-region=us-east-1", "GET /bkt?1700000000",
		"GET /bkt?list-type=2&prefix=&delimiter=&encoding-type=url&metadata=true",
		"POST /bkt/b?uploads\nx-amz-acl: private\nx-amz-meta-a: b", "PUT /private\nx-amz-acl: private",
		"PUT /private?acl\nx-amz-acl: public-read",
	} {
		s.expect(t, 200, request, "")
	}
	s.expect(t, 200, "PUT /bkt/b?x-amz-meta-Color=red", "")
	if got := s.send(t, "HEAD /bkt/b", "").header.Get("x-amz-meta-color"); got != "red" {
		t.Errorf("metadata from the query: %q", got)
	}
}

// testCopyConditions: CopyObject replaced its target regardless of If-Match and If-None-Match.
func (s *server) testCopyConditions(t *testing.T) {
	const copying = "PUT /bkt/to\nx-amz-copy-source: bkt/from\n"
	s.expect(t, 200, "PUT /bkt/from", "new")
	s.expect(t, 404, copying+"If-Match: x", "")
	s.expect(t, 200, copying+"If-None-Match: *", "")
	etag := s.expect(t, 200, "PUT /bkt/to", "old").header.Get("ETag")
	s.expect(t, 412, copying+"If-None-Match: *", "")
	s.expect(t, 412, copying+"If-Match: x", "")
	s.expect(t, 200, copying+"If-Match: "+etag, "")
	if got := s.send(t, "GET /bkt/to", "").body; got != "new" {
		t.Errorf("the target is %q", got)
	}
}

// testForms: a POST upload ignored encryption and other fields.
func (s *server) testForms(t *testing.T) {
	s.expect(t, 200, "PUT /forms\nx-amz-object-ownership: ObjectWriter\nx-amz-acl: public-read-write", "")
	for fields, want := range map[string]int{
		"key=a acl=private x-amz-storage-class=STANDARD x-amz-meta-a=b submit=Upload": 204,

		"key=b X-Amz-Server-Side-Encryption=AES256": 501, "key=b x-amz-storage-class=GLACIER": 501,
		"key=b acl=public-read": 501, "key=b x-amz-object-lock-legal-hold=ON": 501,
	} {
		if got := s.post(t, "forms", strings.Fields(fields)...); got.status != want {
			t.Errorf("%s: status %d, want %d: %s", fields, got.status, want, got.body)
		}
	}
	list := s.send(t, "GET /forms", "").body
	if keys := regexp.MustCompile("<Key>.*?</Key>").FindAllString(list, -1); len(keys) != 1 {
		t.Errorf("stored %v", keys)
	}
}

// testQuiet: with Quiet, DeleteObjects reports errors only.
func (s *server) testQuiet(t *testing.T) {
	s.expect(t, 200, "PUT /bkt/kept", "")
	for quiet, deleted := range map[string]bool{"true": false, "false": true} {
		s.expect(t, 200, "PUT /bkt/gone", "")
		r := s.expect(t, 200, "POST /bkt?delete", "<Delete><Quiet>"+quiet+"</Quiet><Object><Key>gone</Key></Object>"+
			"<Object><Key>kept</Key><ETag>x</ETag></Object></Delete>")
		if strings.Contains(r.body, "<Deleted>") != deleted || !strings.Contains(r.body, "PreconditionFailed") {
			t.Errorf("Quiet %s: %s", quiet, r.body)
		}
		s.expect(t, 404, "HEAD /bkt/gone", "")
	}
}
