package main

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

// testFieldsAfterFile: a browser sends a named submit button after the file, and it became part of the object.
func (s *server) testFieldsAfterFile(t *testing.T) {
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil,
		`{"expiration":%q,"conditions":[{"bucket":"bkt"},["starts-with","$key",""],["content-length-range",3,99999]]}`,
		time.Now().Add(time.Hour).UTC().Format(time.RFC3339)))
	for i, x := range []struct {
		content, after, filename string
		status                   int
	}{
		{"abc", "submit", "", 204},
		{"abc\r\n--Bx\r\n", "x-ignore-a", "", 204},
		{strings.Repeat("long\r\n", 9000), "submit", "submit", 204},
		{"ab", "submit", "", 400},
		{"abc", "Content-Type", "", 400},
		{"abc", "x-amz-meta-a", "", 400},
		{"abc", "second", "b.txt", 400},
	} {
		var body bytes.Buffer
		form, key := multipart.NewWriter(&body), fmt.Sprint("after", i)
		require.NoError(t, form.SetBoundary("B"))
		for _, f := range [][2]string{
			{"key", key},
			{"AWSAccessKeyId", testAccess},
			{"policy", policy},
			{"signature", signV2(testSecret, policy)},
			{"file", x.content},
		} {
			require.NoError(t, form.WriteField(f[0], f[1]))
		}
		_, err := form.CreateFormFile(x.after, x.filename)
		require.NoError(t, err)
		require.NoError(t, form.Close())
		r := roundTrip(t, s.newRequest(t, "POST /bkt\nContent-Type: "+form.FormDataContentType(), body.String()))
		got := s.send(t, "GET /bkt/"+key, "")
		if r.status != x.status || x.status == 204 && got.body != x.content || x.status != 204 && got.status != 404 {
			t.Errorf("%.20q before %s: status %d, %s; the object: %d, %.99q",
				x.content, x.after, r.status, r.body, got.status, got.body)
		}
	}
}

// TestFormsV4: a form of version 4 is valid for an hour, and its file must be whole and within the policy's range.
func TestFormsV4(t *testing.T) {
	s := startServer(t)
	s.expect(t, 200, "PUT /bkt", "")
	for i, x := range []struct {
		age               time.Duration
		size, cut, status int
	}{
		{0, 0, 0, 204},
		{0, 5, 0, 204},
		{time.Minute, 100000, 0, 204},
		{2 * time.Hour, 5, 0, 403},
		{0, 100001, 0, 400},
		{0, 50, 30, 400},
		{0, 90000, 30, 400},
		{0, 90000, 6, 400},
	} {
		key, date := fmt.Sprint("form", i), time.Now().Add(-x.age).UTC().Format("20060102T150405Z")
		if x.size == 0 {
			key += "/"
		}
		scope := []string{date[:8], "us-east-1", "s3", "aws4_request"}
		fields := map[string]string{
			"key": key, "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": date,
			"x-amz-credential": testAccess + "/" + strings.Join(scope, "/"),
		}
		conditions := `{"bucket":"bkt"},["content-length-range",0,100000]`
		for name, value := range fields {
			conditions += fmt.Sprintf(",{%q:%q}", name, value)
		}
		fields["policy"] = base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration":%q,"conditions":[%s]}`,
			time.Now().Add(time.Hour).UTC().Format(time.RFC3339), conditions))
		signature := []byte("AWS4" + testSecret)
		for _, text := range append(scope, fields["policy"]) {
			mac := hmac.New(sha256.New, signature)
			mac.Write([]byte(text))
			signature = mac.Sum(nil)
		}
		fields["x-amz-signature"] = fmt.Sprintf("%x", signature)
		var body bytes.Buffer
		form, content := multipart.NewWriter(&body), strings.Repeat("x", x.size)
		require.NoError(t, form.SetBoundary("boundary"))
		for name, value := range fields {
			require.NoError(t, form.WriteField(name, value))
		}
		require.NoError(t, form.WriteField("file", content))
		require.NoError(t, form.Close())
		body.Truncate(body.Len() - x.cut)
		r := roundTrip(t, s.newRequest(t, "POST /bkt\nContent-Type: "+form.FormDataContentType(), body.String()))
		got := s.send(t, "GET /bkt/"+key, "")
		if r.status != x.status || x.status == 204 && got.body != content || x.status != 204 && got.status != 404 {
			t.Errorf("%+v: status %d, %s; the object: %d, %d bytes", x, r.status, r.body, got.status, len(got.body))
		}
	}
}
