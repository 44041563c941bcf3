package main

import (
	"encoding/binary"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const (
	versionHeader = "x-amz-version-id"
	withLocks     = "\nx-amz-bucket-object-lock-enabled: true"
	until2100     = "\nx-amz-object-lock-retain-until-date: 2100-01-01T00:00:00Z"
	compliant     = "\nx-amz-object-lock-mode: COMPLIANCE" + until2100
	governed      = "\nx-amz-object-lock-mode: GOVERNANCE" + until2100
)

// TestProtectionOfVersions: the right to write objects does not control their protection.
func TestProtectionOfVersions(t *testing.T) {
	s := startServer(t)
	ctx, c := t.Context(), s.w.Client()
	owner, guest := s.addUser(t, "keeper"), s.addUser(t, "visitor")
	require.NoError(t, c.SetPolicy(ctx, eggs.Root, &wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}}, 0))
	walk := func(path string) eggs.InodeID {
		a, err := c.Walk(ctx, path)
		require.NoError(t, err)
		return a.ID
	}
	put := func(request, body string) string {
		return owner.expect(t, 200, request, body).header.Get(versionHeader)
	}

	t.Run("anonymous", func(t *testing.T) {
		put("PUT /public"+withLocks, "")
		id := put("PUT /public/a", "one")
		owner.expect(t, 204, "PUT /public?policy", `{"Statement":[{"Effect":"Allow","Principal":"*",
			"Action":["s3:PutObject","s3:DeleteObject"],"Resource":"arn:aws:s3:::public/*"}]}`)
		const md5 = "\nContent-MD5: 1B2M2Y8AsgTpgAmY7PhCfg=="
		for request, want := range map[string]int{
			"PUT /public/b": 200, "DELETE /public/a?versionId=" + id: 403, "PUT /public/c" + md5 + compliant: 400,
			"PUT /public/d" + md5 + "\nx-amz-object-lock-legal-hold: ON": 400,
		} {
			if got := roundTrip(t, s.newRequest(t, request, "")); got.status != want {
				t.Errorf("%s: %d, want %d", request, got.status, want)
			}
		}
		owner.expect(t, 404, "HEAD /public/c", "")
		owner.expect(t, 404, "HEAD /public/d", "")
	})
	t.Run("ACL", func(t *testing.T) {
		put("PUT /granted"+withLocks+"\nx-amz-grant-write: visitor\nx-amz-grant-full-control: keeper", "")
		id := put("PUT /granted/a", "x")
		owner.expect(t, 200, "GET /granted?acl", "").has(t, "<ID>visitor</ID><DisplayName>visitor</DisplayName>")
		guest.expect(t, 403, "PUT /granted?object-lock",
			"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
		guest.expect(t, 403, "PUT /granted/a?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
		const all = `{"Statement":[{"Effect":"Allow","Principal":"visitor","Action":"*","Resource":"arn:aws:s3:::granted/*"}]}`
		guest.expect(t, 403, "PUT /granted?policy", all)
		guest.expect(t, 403, "PUT /granted/b"+compliant, "x")
		guest.expect(t, 403, "DELETE /granted/a?versionId="+id, "")
		marker := guest.expect(t, 204, "DELETE /granted/a", "").header.Get(versionHeader)
		guest.expect(t, 204, "DELETE /granted/a?versionId="+marker, "")
		owner.expect(t, 204, "PUT /granted?policy", all)
		guest.expect(t, 204, "DELETE /granted/a?versionId="+id, "")
	})
	t.Run("bypass in a bucket without locks", func(t *testing.T) {
		put("PUT /plain", "")
		put("PUT /plain?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		put("PUT /governed"+withLocks, "")
		request := "DELETE /plain/d/g?versionId=" + put("PUT /governed/d/g"+governed, "g") + "\n" + bypassHeader + ": true"
		require.NoError(t, c.Rename(ctx, walk("/governed"), "d", walk("/plain"), "d", true))
		owner.expect(t, 204, "PUT /plain?policy", `{"Statement":[{"Effect":"Allow","Principal":"visitor",
			"Action":"s3:DeleteObjectVersion","Resource":"arn:aws:s3:::plain/*"}]}`)
		guest.expect(t, 403, request, "")
		owner.expect(t, 204, request, "")
		owner.expect(t, 404, "GET /plain/d/g", "")
	})
	t.Run("client key", func(t *testing.T) {
		put("PUT /vault"+withLocks, "")
		request := "GET /vault/k?versionId=" + put("PUT /vault/k"+compliant, "genuine")
		e, err := c.Lookup(ctx, walk("/vault"), "k")
		require.NoError(t, err)
		w, err := c.Create(ctx, walk("/vault"), "k", client.CreateOptions{Origin: e.Time})
		require.NoError(t, err)
		_, err = w.Close(ctx)
		require.NoError(t, err)
		owner.expect(t, 200, request, "").has(t, "genuine")
		_, err = c.Shard(ctx, e.Target.Shard(), &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
			Id: uint64(e.Target), Name: "system.eggsfs.unfinished",
			Value: binary.LittleEndian.AppendUint64([]byte{1}, uint64(e.Target)),
		}}})
		require.NoError(t, err)
		owner.expect(t, 200, request, "").has(t, "genuine")
	})
	t.Run("rename and back", func(t *testing.T) {
		put("PUT /renamed"+withLocks, "")
		request, dir := "GET /renamed/a?versionId="+put("PUT /renamed/a", "kept"), walk("/renamed")
		require.NoError(t, c.Rename(ctx, dir, "a", dir, "b", true))
		require.NoError(t, c.Rename(ctx, dir, "b", dir, "a", true))
		owner.expect(t, 200, request, "").has(t, "kept")
	})
	t.Run("long body that claims to be a form", func(t *testing.T) {
		r := s.newRequest(t, "POST /vault?delete\nContent-Type: multipart/form-data; boundary=x\nExpect: 100-continue",
			strings.Repeat("x", maxText+1))
		roundTrip(t, r).has(t, "MaxMessageLengthExceeded")
	})
}
