package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"eggsfs/internal/testing/require"
)

// testChunked: a body without a length is stored only if it has the SHA-256 that its request names.
func (s *server) testChunked(t *testing.T) {
	whole := strings.Repeat("chunk", 20000)
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(whole)))
	put := func(path, hash, body string) reply {
		r := s.newRequest(t, "PUT "+path+"\nX-Amz-Content-Sha256: "+hash, "")
		r.Body, r.GetBody, r.ContentLength = io.NopCloser(strings.NewReader(body)), nil, -1
		key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
		require.NoError(t, v4.NewSigner().SignHTTP(t.Context(), key, r, hash, "s3", "us-east-1", time.Now()))
		return roundTrip(t, r)
	}
	id := s.expect(t, 200, "POST /bkt/chunked-parts?uploads", "").element("UploadId")
	etag := ""
	for _, path := range []string{"/bkt/chunked", "/bkt/chunked-parts?partNumber=1&uploadId=" + id} {
		put(path, "UNSIGNED-PAYLOAD", whole).has(t, "MissingContentLength")
		put(path, hash, whole[:5000]).has(t, "XAmzContentSHA256Mismatch")
		r := put(path, hash, whole)
		if etag = r.header.Get("ETag"); r.status != 200 {
			t.Errorf("%s: status %d: %s", path, r.status, r.body)
		}
	}
	s.expect(t, 200, "POST /bkt/chunked-parts?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"+
		"<ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	for _, path := range []string{"/bkt/chunked", "/bkt/chunked-parts"} {
		if got := s.expect(t, 200, "GET "+path, "").body; got != whole {
			t.Errorf("%s has %d of %d bytes", path, len(got), len(whole))
		}
	}
}
