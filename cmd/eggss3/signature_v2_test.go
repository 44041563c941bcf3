package main

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

func signV2(secret, text string) string {
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// sendV2 sends a request with a URL of signature version 2. signed is the signed text, with EXPIRES for the time.
func (s *server) sendV2(t *testing.T, request, signed string, valid time.Duration) reply {
	t.Helper()
	expires := fmt.Sprint(time.Now().Add(valid).Unix())
	r := s.newRequest(t, request, "")
	r.URL.RawQuery += "&" + url.Values{
		"AWSAccessKeyId": {testAccess}, "Expires": {expires},
		"Signature": {signV2(testSecret, strings.Replace(signed, "EXPIRES", expires, 1))},
	}.Encode()
	return roundTrip(t, r)
}

// testURLsV2: the URLs of a default boto3 were refused.
func (s *server) testURLsV2(t *testing.T) {
	const get, put = "GET\n\n\nEXPIRES\n", "PUT\n\n\nEXPIRES\n"
	for _, x := range []struct {
		status          int
		request, signed string
	}{
		{200, "PUT /bkt/a%20b+(c)~%C3%A4", put + "/bkt/a%20b+(c)~%C3%A4"},
		{200, "GET /bkt/a%20b%2B%28c%29~%C3%A4", get + "/bkt/a%20b%2B%28c%29~%C3%A4"},
		{200, "PUT /bkt/v2?x-amz-meta-b=2&content-type=a%2Fb\nx-amz-meta-a: 1", "PUT\n\na/b\nEXPIRES\n" +
			"x-amz-meta-a:1\nx-amz-meta-b:2\n/bkt/v2"},
		{200, "GET /v2\nHost: bkt.s3.test", get + "/bkt/v2"},
		{200, "GET /bkt/v2?response-content-type=a%20b", get + "/bkt/v2?response-content-type=a b"},
		{200, "GET /bkt/v2?tagging", get + "/bkt/v2?tagging"},
		{200, "GET /bkt?prefix=a+b", get + "/bkt/"},
		{200, "GET /", get + "/"},
		{403, "GET /bkt/other", get + "/bkt/v2"},
		{403, "DELETE /bkt/v2", get + "/bkt/v2"},
		{403, "GET /bkt/v2?attributes", get + "/bkt/v2"},
		{403, "GET /bkt/v2?versionId=null", get + "/bkt/v2"},
		{403, "GET /bkt?versions", get + "/bkt/"},
		{403, "GET /bkt?policyStatus&versions", get + "/bkt/?policyStatus"},
		{403, "GET /bkt?versions&uploads", get + "/bkt/?versions"},
		{403, "PUT /bkt/v2\nx-amz-copy-source: bkt/other", put + "/bkt/v2"},
		{403, "PUT /bkt/v2?x-amz-copy-source=bkt/other", put + "/bkt/v2"},
		{403, "PUT /bkt/v2\nContent-Type: text/html", put + "/bkt/v2"},
		{501, "PUT /bkt/v2?x-amz-server-side-encryption=a", put + "x-amz-server-side-encryption:a\n/bkt/v2"},
	} {
		if r := s.sendV2(t, x.request, x.signed, time.Hour); r.status != x.status {
			t.Errorf("%q: status %d, want %d: %s", x.request, r.status, x.status, r.body)
		}
	}
	if r := s.sendV2(t, "GET /bkt/v2", get+"/bkt/v2", -time.Minute); r.status != http.StatusForbidden {
		t.Errorf("an expired URL: status %d", r.status)
	}
	h := s.expect(t, 200, "HEAD /bkt/v2", "").header
	if h.Get("x-amz-meta-a") != "1" || h.Get("x-amz-meta-b") != "2" || h.Get("Content-Type") != "a/b" {
		t.Errorf("the object has the headers %v", h)
	}
}

// post sends a form with the fields NAME=VALUE and the file "photo", which contains "pixels".
func (s *server) post(t *testing.T, bucket string, fields ...string) reply {
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		require.NoError(t, form.WriteField(name, value))
	}
	file, err := form.CreateFormFile("file", `C:\me\photo`)
	require.NoError(t, err)
	fmt.Fprint(file, "pixels")
	require.NoError(t, form.Close())
	return roundTrip(t, s.newRequest(t, "POST /"+bucket+"\nContent-Type: "+form.FormDataContentType(), body.String()))
}

// signedForm returns the fields of a form of signature version 2 that may put keys below up/.
func signedForm(access, secret, bucket, key string, valid time.Duration) []string {
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil,
		`{"expiration":%q,"conditions":[{"bucket":%q},["starts-with","$key","up/"]]}`,
		time.Now().Add(valid).UTC().Format(time.RFC3339), bucket))
	return []string{"key=" + key, "AWSAccessKeyId=" + access, "policy=" + policy, "signature=" + signV2(secret, policy)}
}

func (s *server) testFormsV2(t *testing.T) {
	good := signedForm(testAccess, testSecret, "bkt", "up/refused", time.Hour)
	for _, x := range []struct {
		status int
		fields []string
	}{
		{204, signedForm(testAccess, testSecret, "bkt", "up/${filename}", time.Hour)},
		{403, signedForm(testAccess, "another secret", "bkt", "up/refused", time.Hour)},
		{403, signedForm("nobody", testSecret, "bkt", "up/refused", time.Hour)},
		{403, signedForm(testAccess, testSecret, "other", "up/refused", time.Hour)},
		{403, signedForm(testAccess, testSecret, "bkt", "refused", time.Hour)},
		{403, signedForm(testAccess, testSecret, "bkt", "up/refused", -time.Minute)},
		{403, append([]string{"x-amz-meta-a=b"}, good...)},
		{403, good[:1]},
		{400, good[:3]},
		{400, append([]string{"x-ignore-a=" + strings.Repeat("a", 20<<10)}, good...)},
		{400, append([]string{"x-ignore-a=" + strings.Repeat("a", maxFormStart)}, good...)},
	} {
		if r := s.post(t, "bkt", x.fields...); r.status != x.status {
			t.Errorf("%.40q: status %d, want %d: %s", x.fields, r.status, x.status, r.body)
		}
	}
	if got := s.send(t, "GET /bkt/up/photo", "").body; got != "pixels" {
		t.Errorf("the object is %q", got)
	}
	s.expect(t, 404, "GET /bkt/up/refused", "")
}

func (s *server) testHeadersV2(t *testing.T) {
	now, old := time.Now().UTC().Format(http.TimeFormat), time.Now().Add(-time.Hour).Format(time.RFC1123Z)
	for _, x := range []struct {
		status          int
		request, signed string
	}{
		{200, "PUT /bkt/h\nDate: " + now, "PUT\n\n\n" + now + "\n/bkt/h"},
		{200, "GET /bkt/h?tagging\nDate: x\nx-amz-date: " + now, "GET\n\n\n\nx-amz-date:" + now + "\n/bkt/h?tagging"},
		{403, "DELETE /bkt/h\nDate: " + now, "PUT\n\n\n" + now + "\n/bkt/h"},
		{403, "GET /bkt/h\nDate: " + old, "GET\n\n\n" + old + "\n/bkt/h"},
		{403, "GET /bkt/h\nx-amz-date: " + now + "\nDate: " + old, "GET\n\n\n" + old + "\n/bkt/h"},
		{403, "PUT /bkt/h?x-amz-meta-a=unsigned\nDate: " + now, "PUT\n\n\n" + now + "\n/bkt/h"},
		{403, "GET /bkt/h", "GET\n\n\n\n/bkt/h"},
	} {
		request := x.request + "\nAuthorization: AWS " + testAccess + ":" + signV2(testSecret, x.signed)
		if r := roundTrip(t, s.newRequest(t, request, "")); r.status != x.status {
			t.Errorf("%q: status %d, want %d: %s", x.request, r.status, x.status, r.body)
		}
	}
}

// testFieldsWithFilenames: Python's requests gives each field a file name, and the first was taken for the file.
func (s *server) testFieldsWithFilenames(t *testing.T) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, field := range append(signedForm(testAccess, testSecret, "bkt", "up/named", time.Hour), "file=filename=") {
		name, value, _ := strings.Cut(field, "=")
		part, err := form.CreateFormFile(name, name)
		require.NoError(t, err)
		fmt.Fprint(part, value)
	}
	require.NoError(t, form.Close())
	roundTrip(t, s.newRequest(t, "POST /bkt\nContent-Type: "+form.FormDataContentType(), body.String()))
	s.expect(t, 200, "GET /bkt/up/named", "").has(t, "filename=")
}
