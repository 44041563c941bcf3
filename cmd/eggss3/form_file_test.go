package main

import (
	"bytes"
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
