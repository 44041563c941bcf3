package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func retention(mode string, in time.Duration) string {
	return fmt.Sprintf("<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
		mode, time.Now().Add(in).UTC().Format(time.RFC3339))
}

// complete uploads an object of one part. begin and end are headers of the first and the last request.
func (s *server) complete(t *testing.T, path, begin, end string) reply {
	t.Helper()
	id := s.expect(t, 200, "POST "+path+"?uploads"+begin, "").element("UploadId")
	etag := s.expect(t, 200, "PUT "+path+"?partNumber=1&uploadId="+id, "x").header.Get("ETag")
	return s.send(t, "POST "+path+"?uploadId="+id+end, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
		etag+"</ETag></Part></CompleteMultipartUpload>")
}

// testObjectLock: each kind of write locks its object, and only the owner can end governance mode, where the operator
// allows it.
func (s *server) testObjectLock(t *testing.T) {
	const bypass, hold = "\nx-amz-bypass-governance-retention: true", "\nx-amz-object-lock-legal-hold: ON"
	owner, guest := s.addUser(t, "keeper"), s.addUser(t, "visitor")
	s.expect(t, 400, "PUT /bkt/held"+hold, "")
	owner.expect(t, 200, "PUT /vault\nx-amz-bucket-object-lock-enabled: true", "")
	owner.expect(t, 409, "PUT /vault?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
	owner.expect(t, 200, "PUT /vault?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
		"<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>2</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
	owner.expect(t, 200, "GET /vault?object-lock", "").has(t, "<Days>2</Days>")
	owner.expect(t, 400, "PUT /vault/folder/"+hold, "")
	owner.expect(t, 200, "PUT /vault/up/put", "")
	owner.expect(t, 200, "PUT /vault/up/copy\nx-amz-copy-source: vault/up/put", "")
	s.post(t, "vault", signedForm(owner.access, testSecret, "vault", "up/form", time.Hour)...)
	owner.complete(t, "/vault/up/parts", "", "")
	owner.complete(t, "/vault/up/put", hold, "\nIf-Match: *")
	version := map[string]string{}
	for _, key := range []string{"put", "copy", "form", "parts"} {
		h := owner.expect(t, 200, "GET /vault/up/"+key, "").header
		if h.Get("x-amz-object-lock-mode") != "GOVERNANCE" || (h.Get("x-amz-object-lock-legal-hold") == "ON") != (key == "put") {
			t.Errorf("%s has the headers %v", key, h)
		}
		version[key] = "/vault/up/" + key + "?versionId=" + h.Get("x-amz-version-id")
		owner.expect(t, 204, "DELETE /vault/up/"+key, "")
		owner.expect(t, 403, "DELETE "+version[key], "")
	}
	owner.expect(t, 409, "DELETE /vault", "")
	release := "<LegalHold><Status>OFF</Status></LegalHold>"
	owner.expect(t, 403, "DELETE "+version["copy"]+bypass, "").has(t, "versions=deletable")
	owner.expect(t, 403, "PUT "+version["put"]+"&legal-hold", release).has(t, "versions=deletable")
	owner.expect(t, 200, "PUT "+version["copy"]+"&retention", retention("GOVERNANCE", 100*time.Hour))
	owner.expect(t, 400, "PUT "+version["copy"]+"&retention", retention("GOVERNANCE", 280*365*24*time.Hour))

	deletable := &wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}}
	require.NoError(t, s.w.Client().SetPolicy(t.Context(), eggs.Root, deletable, 0))
	owner.expect(t, 403, "PUT "+version["copy"]+"&retention", retention("GOVERNANCE", time.Hour))
	owner.expect(t, 200, "PUT "+version["form"]+"&retention"+bypass, retention("COMPLIANCE", time.Hour))
	owner.expect(t, 403, "DELETE "+version["form"]+bypass, "")
	owner.expect(t, 403, "DELETE "+version["put"]+bypass, "")
	owner.expect(t, 200, "PUT "+version["put"]+"&legal-hold", release)
	owner.expect(t, 204, "DELETE "+version["put"]+bypass, "")
	owner.expect(t, 204, "DELETE "+version["put"]+bypass, "")
	owner.expect(t, 404, "GET "+version["put"], "")
	owner.expect(t, 204, "PUT /vault?policy", `{"Statement":[{"Effect":"Allow","Principal":"visitor",`+
		`"Action":"s3:DeleteObjectVersion","Resource":"arn:aws:s3:::vault/*"}]}`)
	guest.expect(t, 403, "DELETE "+version["copy"]+bypass, "")
	_, id, _ := strings.Cut(version["copy"], "=")
	list := "<Delete><Object><Key>up/copy</Key><VersionId>" + id + "</VersionId></Object></Delete>"
	guest.expect(t, 200, "POST /vault?delete"+bypass, list).has(t, "AccessDenied")
	owner.expect(t, 200, "POST /vault?delete", list).has(t, "AccessDenied")
	owner.expect(t, 200, "POST /vault?delete"+bypass, list).has(t, "<Deleted>")
}
