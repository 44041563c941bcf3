package main

import (
	"log/slog"
	"strings"
	"testing"

	"eggsfs/cmd/eggss3/gateway"
	"eggsfs/internal/testing/require"
)

// testPrivateObjects: a grant in a bucket's ACL reads only the objects that its grantee has stored.
func (s *server) testPrivateObjects(t *testing.T) {
	const private = "\nx-amz-acl: private"
	owner, writer, other := s.addUser(t, "host"), s.addUser(t, "writer"), s.addUser(t, "other")
	other.expect(t, 200, "PUT /others", "")
	owner.expect(t, 200, "PUT /open\nx-amz-object-ownership: ObjectWriter", "")
	owner.expect(t, 200, "PUT /open/earlier"+private, "x")
	owner.expect(t, 200, "PUT /open?acl\nx-amz-acl: public-read-write", "")
	owner.expect(t, 200, "PUT /open/plain", "x")
	writer.expect(t, 200, "PUT /open/put"+private, "x")
	writer.expect(t, 200, "PUT /open/query?x-amz-acl=bucket-owner-full-control", "x")
	writer.expect(t, 200, "PUT /open/folder/"+private, "")
	writer.expect(t, 200, "PUT /open/copy\nx-amz-copy-source: open/put"+private, "")
	writer.expect(t, 200, "PUT /open/inherited\nx-amz-copy-source: open/put\nx-amz-metadata-directive: REPLACE", "")
	writer.complete(t, "/open/parts", private, "")
	writer.expect(t, 200, "PUT /open/later", "x")
	writer.expect(t, 200, "PUT /open/later?acl"+private, "")
	s.post(t, "open", "key=form", "acl=private")
	writer.expect(t, 200, "PUT /open/own", "x")
	writer.expect(t, 200, "PUT /open/own-copy\nx-amz-copy-source: open/own", "")
	writer.complete(t, "/open/own-parts", "", "")
	writer.expect(t, 403, "PUT /open/plain?acl"+private, "") // which would make it the writer's
	for _, key := range []string{
		"earlier", "plain", "put", "query", "folder/", "copy", "inherited", "parts", "later", "form", "own", "own-copy",
		"own-parts",
	} {
		s.expectAnonymous(t, 403, "GET /open/"+key)
		other.expectReads(t, 403, "open/"+key, "others")
		owner.expect(t, 200, "GET /open/"+key, "")
		s.expect(t, 200, "GET /open/"+key, "")
		if key != "earlier" && key != "plain" && key != "form" {
			writer.expect(t, 200, "GET /open/"+key, "")
		}
	}
	other.expect(t, 403, "PUT /open/put?acl"+private, "")
	for _, request := range []string{
		"HEAD /open/put", "GET /open/put?versionId=null", "GET /open/put?tagging",
		"GET /open/put?attributes\nx-amz-object-attributes: ETag",
	} {
		other.expect(t, 403, request, "")
		s.expectAnonymous(t, 403, request)
	}
	s.expectAnonymous(t, 200, "GET /open")
	owner.expect(t, 200, "PUT /open/query", "x")
	s.expectAnonymous(t, 403, "GET /open/query")
	writer.expect(t, 403, "GET /open/query", "")

	owner.expect(t, 204, "PUT /open?policy", policyOf("Allow * GetObject open/put")) // as in S3, a policy overrides it
	s.expectAnonymous(t, 200, "GET /open/put")
	other.expectReads(t, 200, "open/put", "others")
	s.expectAnonymous(t, 403, "GET /open/copy")
}

// testBucketGrants: the public grant had no URI, and grants in S3's own notation failed, most with status 500.
func (s *server) testBucketGrants(t *testing.T) {
	const (
		everybody = "http://acs.amazonaws.com/groups/global/AllUsers"
		signedIn  = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
		public    = `xsi:type="Group"><URI>` + everybody + "</URI></Grantee><Permission>READ<"
	)
	friend := s.addUser(t, "friend")
	s.expect(t, 200, "PUT /grants\nx-amz-grant-read: uri=\""+everybody+"\"", "")
	acl := s.expect(t, 200, "GET /grants?acl", "")
	acl.has(t, public)
	for _, body := range []string{acl.body, strings.Replace(acl.body, "<URI>"+everybody+"</URI>", "<ID>all-users</ID>", 1)} {
		s.expect(t, 200, "PUT /grants?acl\nx-amz-acl: private", "")
		s.expectAnonymous(t, 403, "GET /grants")
		s.expect(t, 200, "PUT /grants?acl", body)
		s.expectAnonymous(t, 200, "GET /grants")
		if got := s.expect(t, 200, "GET /grants?acl", "").body; got != acl.body {
			t.Errorf("the ACL is %s, want %s", got, acl.body)
		}
	}
	s.expect(t, 501, "PUT /grants?acl", strings.Replace(acl.body, everybody, signedIn, 1))
	s.expect(t, 400, "PUT /grants?acl", "<AccessControlPolicy>")
	for header, status := range map[string]int{
		"x-amz-acl: authenticated-read": 501, "x-amz-grant-read: uri=" + signedIn: 501,
		"x-amz-grant-full-control: uri=" + everybody: 501, `x-amz-grant-read: emailAddress="a@b.test"`: 501,
		"x-amz-grant-read: id=nobody": 400,
	} {
		s.expect(t, status, "PUT /grants?acl\n"+header, "")
		s.expect(t, status, "PUT /refused\n"+header, "")
	}
	s.expect(t, 400, "PUT /grants?policy", policyOf("Deny id=friend GetObject grants/*")).has(t, "MalformedPolicy")
	s.expect(t, 200, "PUT /grants?acl\nx-amz-grant-read: id=ann, id=\"friend\"", "")
	friend.expect(t, 200, "GET /grants", "")
	s.expectAnonymous(t, 403, "GET /grants")
}

// testRecreatedBucket: in us-east-1, S3 lets the owner of a bucket create it again. That must not report settings as
// applied which the bucket does not have.
func (s *server) testRecreatedBucket(t *testing.T) {
	s.expect(t, 200, "PUT /again", "")
	s.expect(t, 200, "PUT /again/a", "")
	s.expect(t, 200, "PUT /again", "")
	s.expect(t, 200, "PUT /again\nx-amz-acl: private", "")
	s.expect(t, 200, "GET /again/a", "")
	for _, header := range []string{withLocks, "\nx-amz-acl: public-read", "\nx-amz-object-ownership: ObjectWriter"} {
		s.expect(t, 409, "PUT /again"+header, "").has(t, "BucketAlreadyOwnedByYou")
	}
	s.expect(t, 409, "PUT /again",
		"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>")
	s.addUser(t, "rival").expect(t, 409, "PUT /again", "").has(t, "BucketAlreadyExists")
}

// TestBucketInRegion: CreateBucket needs no location, which rclone does not send, and refuses that of another region.
func TestBucketInRegion(t *testing.T) {
	s := startServer(t, "--region", "lab")
	s.expect(t, 400, "PUT /signed-elsewhere", "")
	s.region = "lab"
	in := func(region string) string {
		return "<CreateBucketConfiguration><LocationConstraint>" + region +
			"</LocationConstraint></CreateBucketConfiguration>"
	}
	s.expect(t, 200, "PUT /named", in("lab"))
	s.expect(t, 400, "PUT /elsewhere", in("eu-west-1"))
	s.expect(t, 200, "PUT /plain", "")
	s.expect(t, 200, "PUT /public\nx-amz-acl: public-read", "")
	s.expect(t, 409, "PUT /plain", "").has(t, "BucketAlreadyOwnedByYou")

	rows, err := gateway.DescribeBuckets(t.Context(), gateway.New(s.w.Client(), "/", slog.Default()))
	require.NoError(t, err)
	for _, r := range rows {
		if isFlagged := len(r.ReadGrantees) > 0; isFlagged != (r.Name == "public") {
			t.Errorf("%s grants READ to %q", r.Name, r.ReadGrantees)
		}
	}
}
