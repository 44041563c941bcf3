package main

import (
	"fmt"
	"strings"
	"testing"
)

const enableVersions = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// policyOf returns a bucket policy. Each statement is "EFFECT PRINCIPAL ACTION,ACTION RESOURCE [CONDITION]".
func policyOf(statements ...string) string {
	var all []string
	for _, statement := range statements {
		f := strings.Fields(statement)
		text := fmt.Sprintf(`"Effect":%q,"Principal":%q,"Action":["s3:%s"],"Resource":"arn:aws:s3:::%s"`,
			f[0], f[1], strings.ReplaceAll(f[2], ",", `","s3:`), f[3])
		if len(f) > 4 {
			text += `,"Condition":` + f[4]
		}
		all = append(all, "{"+text+"}")
	}
	return `{"Statement":[` + strings.Join(all, ",") + "]}"
}

// expectAnonymous sends a request without a signature and checks its status.
func (s *server) expectAnonymous(t *testing.T, status int, request string) {
	t.Helper()
	if r := roundTrip(t, s.newRequest(t, request, "")); r.status != status {
		t.Errorf("%q without a signature: status %d, want %d: %s", request, r.status, status, r.body)
	}
}

// expectReads checks the status of a GET, a copy and a part copy of source. The copies go to the bucket into.
func (s *server) expectReads(t *testing.T, status int, source, into string) {
	t.Helper()
	header := "\nx-amz-copy-source: " + source
	upload := s.expect(t, 200, "POST /"+into+"/parts?uploads", "").element("UploadId")
	s.expect(t, status, "GET /"+source, "")
	s.expect(t, status, "PUT /"+into+"/copy"+header, "")
	s.expect(t, status, "PUT /"+into+"/parts?partNumber=1&uploadId="+upload+header, "")
}

func (r reply) hasHeader(t *testing.T, name, want string) {
	t.Helper()
	if got := r.header.Values(name); len(got) != 1 || got[0] != want {
		t.Errorf("%s is %q, want %q", name, got, want)
	}
}

// testCopyAccess: the policy was matched against the source key with its ?versionId= suffix, and always for
// s3:GetObject. So a copy could read what a GET could not, and the reverse.
func (s *server) testCopyAccess(t *testing.T) {
	reader := s.addUser(t, "reader")
	reader.expect(t, 200, "PUT /mine", "")
	s.expect(t, 200, "PUT /shared", "")
	s.expect(t, 200, "PUT /shared/wages.csv", "secret")
	s.expect(t, 200, "PUT /shared?versioning", enableVersions)
	old := s.expect(t, 200, "PUT /shared/notes.txt", "draft").header.Get(versionHeader)
	s.expect(t, 200, "PUT /shared/notes.txt", "final")
	const read = " reader GetObject,GetObjectVersion shared/"
	onlyOld := `* {"StringEquals":{"s3:VersionId":"` + old + `"}}`
	for _, x := range []struct {
		policy          []string
		allowed, denied string
	}{
		{[]string{"Allow" + read + "*", "Deny" + read + "wages.csv"}, "notes.txt", "wages.csv?versionId=null"},
		{[]string{"Allow" + read + "*.txt"}, "notes.txt?versionId=" + old, "wages.csv?versionId=null"},
		{[]string{"Allow reader GetObject shared/*"}, "notes.txt", "notes.txt?versionId=" + old},
		{[]string{"Allow reader GetObjectVersion shared/*"}, "notes.txt?versionId=" + old, "notes.txt"},
		{[]string{"Allow reader GetObjectVersion shared/" + onlyOld}, "notes.txt?versionId=" + old, "wages.csv?versionId=null"},
	} {
		s.expect(t, 204, "PUT /shared?policy", policyOf(x.policy...))
		reader.expectReads(t, 200, "shared/"+x.allowed, "mine")
		reader.expectReads(t, 403, "shared/"+x.denied, "mine")
	}
	reader.expect(t, 403, "GET /shared/missing", "")
	reader.expect(t, 403, "PUT /mine/copy\nx-amz-copy-source: shared/missing", "")

	const copying = "\nx-amz-copy-source: mine/copy"
	upload := s.expect(t, 200, "POST /shared/parts?uploads", "").element("UploadId")
	reader.expect(t, 403, "PUT /shared/new"+copying, "")
	reader.expect(t, 403, "PUT /shared/parts?partNumber=1&uploadId="+upload+copying, "")
	s.expect(t, 204, "PUT /shared?policy", policyOf("Allow * PutObject shared/*"))
	reader.expect(t, 200, "PUT /shared/new"+copying, "")
	reader.expect(t, 403, "PUT /shared/new"+copying+"\nx-amz-tagging: a=b", "")
	s.expectAnonymous(t, 403, "PUT /shared/new"+copying)
	s.expectAnonymous(t, 403, "PUT /shared/parts?partNumber=1&uploadId="+upload+copying)
}

// testAnonymousVersions: a policy that made the current objects public did the same for all their versions.
func (s *server) testAnonymousVersions(t *testing.T) {
	s.expect(t, 200, "PUT /site", "")
	s.expect(t, 200, "PUT /site?versioning", enableVersions)
	version := "/site/a?versionId=" + s.expect(t, 200, "PUT /site/a", "").header.Get(versionHeader)
	const current = "Allow * GetObject,GetObjectTagging,GetObjectAttributes site/*"
	for status, policy := range map[int]string{
		403: policyOf(current),
		200: policyOf(current, "Allow * GetObjectVersion,GetObjectVersionTagging,GetObjectVersionAttributes site/*"),
	} {
		s.expect(t, 204, "PUT /site?policy", policy)
		s.expectAnonymous(t, 200, "GET /site/a")
		for _, request := range []string{"GET " + version, "HEAD " + version, "GET " + version + "&tagging"} {
			s.expectAnonymous(t, status, request)
		}
		s.expectAnonymous(t, 403, "GET "+version+"&attributes\nx-amz-object-attributes: ETag") // as in S3
	}
	s.expect(t, 204, "PUT /site?policy", policyOf("Allow * DeleteObjectTagging site/*"))
	s.expectAnonymous(t, 204, "DELETE /site/a?tagging")
	s.expectAnonymous(t, 403, "DELETE "+version+"&tagging")
}

// testCopyOfOddKeys: an encoded ?versionId= in the source key was taken for a version of another key.
func (s *server) testCopyOfOddKeys(t *testing.T) {
	const odd = "report%3FversionId%3Dnull"
	s.expect(t, 200, "PUT /bkt/report", "plain")
	s.expect(t, 200, "PUT /bkt/"+odd, "odd")
	for source, want := range map[string]string{
		"bkt/" + odd: "odd", "/bkt%2F" + odd + "?versionId=null": "odd", "bkt/report?versionId=null": "plain",
	} {
		for _, target := range []string{"PUT /bkt/a%20%2541%2B", "PUT /a%20%2541%2B\nHost: bkt.s3.test"} {
			s.expect(t, 204, "DELETE /bkt/a%20%2541%2B", "")
			s.expect(t, 200, target+"\nx-amz-copy-source: "+source, "")
			if got := s.expect(t, 200, "GET /bkt/a%20%2541%2B", "").body; got != want {
				t.Errorf("the copy of %s is %q, want %q", source, got, want)
			}
		}
	}
}

// testVersionHeaders: copies and tagging requests named the version that they used only if the request did.
func (s *server) testVersionHeaders(t *testing.T) {
	const copying, sourceHeader = "\nx-amz-copy-source: named/a", "x-amz-copy-source-version-id"
	s.expect(t, 200, "PUT /named", "")
	s.expect(t, 200, "PUT /named/a", "")
	if h := s.expect(t, 200, "PUT /named/b"+copying, "").header; h.Get(sourceHeader) != "" {
		t.Errorf("a copy without versioning has the headers %v", h)
	}
	s.expect(t, 200, "PUT /named?versioning", enableVersions)
	id := s.expect(t, 200, "PUT /named/a", "a").header.Get(versionHeader)
	upload := s.expect(t, 200, "POST /named/b?uploads", "").element("UploadId")
	s.expect(t, 200, "PUT /named/b"+copying, "").hasHeader(t, sourceHeader, id)
	s.expect(t, 200, "PUT /named/b?partNumber=1&uploadId="+upload+copying, "").hasHeader(t, sourceHeader, id)
	for _, path := range []string{"/named/a?tagging", "/named/a?tagging&versionId=" + id} {
		s.expect(t, 200, "PUT "+path, "<Tagging><TagSet/></Tagging>").hasHeader(t, versionHeader, id)
		s.expect(t, 200, "GET "+path, "").hasHeader(t, versionHeader, id)
		s.expect(t, 204, "DELETE "+path, "").hasHeader(t, versionHeader, id)
	}
}
