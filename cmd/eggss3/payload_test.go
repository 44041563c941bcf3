package main

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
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

// testPresignedHash: a URL that was signed for one body stores no other.
func (s *server) testPresignedHash(t *testing.T) {
	for body, want := range map[string]int{"right": 200, "wrong": 400} {
		r := s.newRequest(t, fmt.Sprintf("PUT /bkt/presigned-hash?X-Amz-Expires=600\nX-Amz-Content-Sha256: %x",
			sha256.Sum256([]byte("right"))), body)
		key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
		signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableHeaderHoisting = true })
		signed, _, err := signer.PresignHTTP(t.Context(), key, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now())
		require.NoError(t, err)
		r.URL, err = r.URL.Parse(signed)
		require.NoError(t, err)
		if got := roundTrip(t, r); got.status != want {
			t.Errorf("%s: status %d: %s", body, got.status, got.body)
		}
	}
}

// testTruncatedSettings: a bucket is not created without the configuration that its request has announced.
func (s *server) testTruncatedSettings(t *testing.T) {
	r := s.newRequest(t, "PUT /truncated\nX-Amz-Content-Sha256: UNSIGNED-PAYLOAD", "")
	key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
	require.NoError(t, v4.NewSigner().SignHTTP(t.Context(), key, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()))
	conn, err := net.Dial("tcp", s.listen)
	require.NoError(t, err)
	defer conn.Close()
	var head strings.Builder
	require.NoError(t, r.Header.Write(&head))
	_, err = fmt.Fprintf(conn, "PUT /truncated HTTP/1.1\r\nHost: %s\r\nContent-Length: 150\r\nExpect: 100-continue\r\n%s\r\n",
		s.listen, &head)
	require.NoError(t, err)
	require.NoError(t, conn.(*net.TCPConn).CloseWrite())
	responses := bufio.NewReader(conn)
	for _, want := range []int{100, 400} {
		got, err := http.ReadResponse(responses, nil)
		require.NoError(t, err)
		if got.StatusCode != want {
			t.Errorf("status %d, want %d", got.StatusCode, want)
		}
	}
	s.expect(t, 404, "HEAD /truncated", "")
}
