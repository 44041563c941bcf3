package main

import (
	"strings"
	"testing"
)

// TestGrants: what the permissions of an ACL allow, and that a policy takes their place.
func TestGrants(t *testing.T) {
	s := startServer(t)
	owner, reader, writer := s.addUser(t, "owner"), s.addUser(t, "reader"), s.addUser(t, "writer")
	manager := s.addUser(t, "manager")
	owner.expect(t, 200, "PUT /bkt"+withLocks+
		"\nx-amz-grant-read: reader\nx-amz-grant-write: writer\nx-amz-grant-full-control: manager", "")
	reader.expect(t, 200, "PUT /mine", "")
	id := owner.expect(t, 200, "PUT /bkt/a", "a").header.Get(versionHeader)
	upload := "/bkt/b?uploadId=" + writer.expect(t, 200, "POST /bkt/b?uploads", "").element("UploadId")
	reads := []string{
		"GET /bkt", "HEAD /bkt", "GET /bkt?versions", "GET /bkt?uploads", "GET /bkt?location", "GET /bkt?versioning",
		"GET " + upload,
	}
	for _, request := range reads {
		reader.expect(t, 200, request, "")
		writer.expect(t, 403, request, "")
	}
	ownID := writer.expect(t, 200, "PUT /bkt/own", "x").header.Get(versionHeader)
	for _, query := range []string{"", "?versionId=ID", "?tagging", "?attributes\nx-amz-object-attributes: ETag"} {
		for _, account := range []*server{reader, writer, manager} {
			account.expect(t, 403, "GET /bkt/a"+strings.Replace(query, "ID", id, 1), "")
		}
		writer.expect(t, 200, "GET /bkt/own"+strings.Replace(query, "ID", ownID, 1), "")
	}
	reader.expectReads(t, 403, "bkt/a", "mine")
	owner.expect(t, 200, "PUT /bkt/shared", "x")
	writer.expect(t, 200, "PUT /bkt/shared", "y")
	owner.expect(t, 200, "PUT /bkt/shared", "z")
	writer.expect(t, 403, "GET /bkt/shared", "")
	writer.expect(t, 204, "DELETE /bkt/shared", "")
	for _, x := range []struct {
		status  int
		request string
	}{{200, "PUT /bkt/c\nx-amz-tagging: a=b"}, {204, "DELETE /bkt/c?tagging"}, {204, "DELETE " + upload}} {
		reader.expect(t, 403, x.request, "")
		writer.expect(t, x.status, x.request, "")
	}
	const hold = "<LegalHold><Status>OFF</Status></LegalHold>"
	manager.expect(t, 200, "PUT /bkt/a?legal-hold", hold)
	manager.expect(t, 200, "PUT /bkt/d"+governed, "")
	manager.expect(t, 204, "DELETE /bkt?lifecycle", "")
	manager.expect(t, 200, "GET /bkt?acl", "").has(t, "<ID>reader</ID>")
	for _, request := range []string{"DELETE /bkt?lifecycle", "GET /bkt?acl", "PUT /bkt?acl\nx-amz-acl: private"} {
		writer.expect(t, 403, request, "")
	}
	for _, account := range []*server{reader, manager} { // the grants are never shown as a policy
		if r := account.send(t, "GET /bkt?policy", ""); r.status == 200 {
			t.Errorf("%s reads the policy %s", account.access, r.body)
		}
	}

	owner.expect(t, 204, "PUT /bkt?policy", policyOf("Allow writer PutObjectAcl bkt/a"))
	writer.expect(t, 200, "PUT /bkt/a?acl\nx-amz-acl: private", "")
	owner.expect(t, 204, "DELETE /bkt?policy", "")
	writer.expect(t, 403, "GET /bkt/a", "")

	manager.expect(t, 204, "PUT /bkt?policy", policyOf("Allow writer GetObject bkt/c"))
	writer.expect(t, 200, "GET /bkt/c", "")
	writer.expect(t, 403, "PUT /bkt/c", "")
	writer.expect(t, 200, "POST /bkt?delete", "<Delete><Object><Key>c</Key></Object></Delete>").has(t, "AccessDenied")
	manager.expect(t, 403, "PUT /bkt/a?legal-hold", hold)
	manager.expect(t, 403, "PUT /bkt?acl\nx-amz-acl: public-read", "")
	for _, request := range reads {
		reader.expect(t, 403, request, "")
	}
	reader.expectReads(t, 403, "bkt/a", "mine")
	owner.expect(t, 200, "GET /bkt/c", "")

	// Without a signature, the action for a version is not enough.
	owner.expect(t, 204, "PUT /bkt?policy", policyOf("Allow * GetObjectVersion,DeleteObjectVersion bkt/*"))
	s.expectAnonymous(t, 403, "GET /bkt/a?versionId="+id)
	roundTrip(t, s.newRequest(t, "DELETE /bkt/a?versionId="+id, "")).has(t, "<Message>Access Denied")
}

// TestPathsAsSent: fiber normalizes paths, which must not change a key.
func TestPathsAsSent(t *testing.T) {
	s := startServer(t, "--domain", "s3.test")
	s.expect(t, 200, "PUT /bkt", "")
	for _, key := range []string{"A", "b", "a/b"} {
		s.expect(t, 200, "PUT /bkt/"+key, "plain")
	}
	for _, key := range []string{"%2541", "a%252Fb", "a%5Cb", "a%5C..%5Cb", "%252E%252E/b", "a/.../b", "a/.b"} {
		s.expect(t, 200, "PUT /bkt/"+key, key)
		s.expect(t, 200, "PUT /bkt/"+key+"2\nx-amz-copy-source: bkt/"+key, "")
		s.expect(t, 200, "PUT /"+key+"3\nHost: bkt.s3.test", key)
		for _, suffix := range []string{"", "2", "3"} {
			if got := s.expect(t, 200, "GET /bkt/"+key+suffix, "").body; got != key {
				t.Errorf("%s%s has %q", key, suffix, got)
			}
		}
		s.expect(t, 200, "GET /bkt?encoding-type=url", "").has(t, "<Key>"+key+"</Key>")
	}
	for _, key := range []string{"a//b", "/b", "a/../b", "./b", "a/./b", "a/..", "../bkt/b", "../../bkt/b", "."} {
		for _, request := range []string{
			"PUT /bkt/KEY", "PUT /bkt/KEY\nx-amz-copy-source: bkt/A", "PUT /KEY\nHost: bkt.s3.test",
			"POST /bkt/KEY?uploads",
		} {
			s.expect(t, 400, strings.Replace(request, "KEY", key, 1), "")
		}
		for _, request := range []string{"GET /bkt/", "PUT /bkt/copy\nx-amz-copy-source: bkt/"} {
			if r := s.send(t, request+key, ""); r.status/100 != 4 {
				t.Errorf("%q: status %d", request+key, r.status)
			}
		}
		s.send(t, "DELETE /bkt/"+key, "")
		s.send(t, "POST /bkt?delete", "<Delete><Object><Key>"+key+"</Key></Object></Delete>")
	}
	s.send(t, "PUT /bkt/a/../b", "").has(t, "InvalidRequest")
	for _, key := range []string{"A", "b", "a/b"} {
		s.expect(t, 200, "GET /bkt/"+key, "").has(t, "plain")
	}
}

// TestConditionsBeyondS3: versitygw refuses or ignores these conditions, which the gateway supports.
func TestConditionsBeyondS3(t *testing.T) {
	s := startServer(t)
	s.expect(t, 200, "PUT /bkt", "")
	etag := s.expect(t, 200, "PUT /bkt/a", "a").header.Get("ETag")
	complete := func(status int, conditions string) {
		path := "/bkt/a?uploadId=" + s.expect(t, 200, "POST /bkt/a?uploads", "").element("UploadId")
		part := s.expect(t, 200, "PUT "+path+"&partNumber=1", "part").header.Get("ETag")
		s.expect(t, status, "POST "+path+"\n"+conditions, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"+
			"<ETag>"+part+"</ETag></Part></CompleteMultipartUpload>")
	}
	complete(412, "If-None-Match: "+etag)
	complete(412, "If-None-Match: *")
	complete(412, "If-Match: other")
	complete(200, "If-None-Match: other")
	complete(200, "If-Match: *")
	for _, when := range []string{"2001-01-01T00:00:00Z", "Mon, 01 Jan 2001 00:00:00 CET", "1960-01-01T00:00:00Z"} {
		s.expect(t, 412, "PUT /bkt/b\nx-amz-copy-source: bkt/a\nx-amz-copy-source-if-unmodified-since: "+when, "")
	}
	s.expect(t, 501, "GET /bkt/a?part&partNumber=1&uploadId=1", "")
}
