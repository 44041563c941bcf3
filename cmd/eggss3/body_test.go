package main

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/auth"
	versity "github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3response"

	"eggsfs/internal/testing/require"
)

// sendHashed sends a body with the SHA-256 of the text hashed. The signature does not cover its length.
func (s *server) sendHashed(t *testing.T, request, body, hashed string) reply {
	t.Helper()
	r, sum := s.newRequest(t, request, body), md5.Sum([]byte(body))
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(hashed)))
	r.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	r.Header.Set("X-Amz-Content-Sha256", hash)
	key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
	require.NoError(t, v4.NewSigner().SignHTTP(t.Context(), key, r, hash, "s3", "us-east-1", time.Now()))
	return roundTrip(t, r)
}

// TestHashOfBodies: each operation with a body verifies x-amz-content-sha256, whether or not the body was read before
// the signature was checked.
func TestHashOfBodies(t *testing.T) {
	s := startServer(t)
	s.expect(t, 200, "PUT /bkt"+withLocks+"\nx-amz-object-ownership: ObjectWriter", "")
	s.expect(t, 200, "PUT /bkt/a", "a")
	const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
	const bucket = "<CreateBucketConfiguration></CreateBucketConfiguration>"
	acl := s.expect(t, 200, "GET /bkt?acl", "").body
	for i, padding := range []int{0, 9 << 10, shortText + 1} {
		upload := func() (id, parts string) {
			id = s.expect(t, 200, "POST /bkt/parts?uploads", "").element("UploadId")
			etag := s.expect(t, 200, "PUT /bkt/parts?partNumber=1&uploadId="+id, "part").header.Get("ETag")
			return id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag +
				"</ETag></Part></CompleteMultipartUpload>"
		}
		first, parts := upload()
		second, _ := upload()
		for _, x := range []struct {
			request, body string
			most          int // padding, if the operation's limit is below the largest
		}{
			{request: fmt.Sprint("PUT /new", i), body: bucket},
			{request: fmt.Sprint("PUT /public", i, "\nx-amz-acl: public-read"), body: bucket},
			{request: "PUT /bkt?acl", body: acl},
			{request: "PUT /bkt?cors", body: "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>" +
				"<AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>"},
			{request: "PUT /bkt?lifecycle", body: "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
				"<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"},
			{request: "PUT /bkt?object-lock", body: nest("ObjectLockConfiguration/ObjectLockEnabled", "Enabled")},
			{"PUT /bkt?ownershipControls", nest("OwnershipControls/Rule/ObjectOwnership", "ObjectWriter"), 900},
			{"PUT /bkt?policy", policyOf("Allow ann GetObject bkt/*"), 10 << 10},
			{request: "PUT /bkt?tagging", body: tags},
			{"PUT /bkt?versioning", enableVersions, 900},
			{request: "POST /bkt?delete", body: "<Delete><Quiet>true</Quiet><Object><Key>b</Key></Object></Delete>"},
			{request: "PUT /bkt/b", body: "b"},
			{request: "PUT /bkt/a?acl\nx-amz-acl: private", body: " "},
			{request: "PUT /bkt/a?legal-hold", body: "<LegalHold><Status>OFF</Status></LegalHold>"},
			{request: "PUT /bkt/a?retention", body: "<Retention></Retention>"},
			{request: "PUT /bkt/a?tagging", body: tags},
			{request: "PUT /bkt/parts?partNumber=2&uploadId=" + first, body: "part"},
			{request: "POST /bkt/parts?uploadId=" + first, body: parts},
			{request: "POST /bkt/parts?uploadId=" + second + "\nIf-Match: *", body: parts},
		} {
			body := x.body + strings.Repeat(" ", min(padding, cmp.Or(x.most, padding)))
			for _, hashed := range []string{"", body + " "} {
				if r := s.sendHashed(t, x.request, body, hashed); r.element("Code") != "XAmzContentSHA256Mismatch" {
					t.Errorf("%q of %d bytes with a wrong hash: %d, %s", x.request, len(body), r.status, r.body)
				}
			}
			if r := s.sendHashed(t, x.request, body, body); r.status/100 != 2 {
				t.Errorf("%q of %d bytes: %d, %s", x.request, len(body), r.status, r.body)
			}
		}
	}
	const copying = "PUT /bkt/copy\nx-amz-copy-source: bkt/a"
	s.sendHashed(t, copying, "", "other").has(t, "XAmzContentSHA256Mismatch")
	s.expect(t, 400, copying, "a body")
	s.expect(t, 404, "HEAD /bkt/copy", "")
}

// TestPresignedChunks: versitygw does not decode the chunks of a presigned put, whose framing must not be stored.
func TestPresignedChunks(t *testing.T) {
	s := startServer(t)
	s.expect(t, 200, "PUT /bkt", "")
	r := s.newRequest(t, "PUT /bkt/a?X-Amz-Expires=600\nContent-Encoding: aws-chunked\nX-Amz-Decoded-Content-Length: 3",
		"3\r\nabc\r\n0\r\n\r\n")
	key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableHeaderHoisting = true })
	signed, _, err := signer.PresignHTTP(t.Context(), key, r, unsignedPayload, "s3", "us-east-1", time.Now())
	require.NoError(t, err)
	r.URL, err = r.URL.Parse(signed)
	require.NoError(t, err)
	roundTrip(t, r).has(t, "IncompleteBody")
	s.expect(t, 404, "HEAD /bkt/a", "")
}

// TestMD5Once: the gateway gets the reader that verifies Content-MD5, from which it takes the ETag. A reader around it
// would make it hash the body again.
func TestMD5Once(t *testing.T) {
	var got io.Reader
	root := middlewares.RootUserConfig{Access: testAccess, Secret: testSecret}
	b := bodyTaker{take: func(ctx context.Context, body io.Reader, length *int64) (err error) {
		got, _, err = uploadBody(ctx, body, length)
		return err
	}}
	s := &server{listen: freeAddress(t), access: testAccess}
	ready, ended := make(chan struct{}), make(chan error, 1)
	library, err := s3api.New(b, root, "us-east-1", auth.NewIAMServiceSingle(auth.Account{}), nil, nil, nil, nil,
		s3api.WithQuiet(), s3api.WithConcurrencyLimiter(10, 10), s3api.WithOnListen(func() { close(ready) }))
	require.NoError(t, err)
	go func() { ended <- library.ServeMultiPort([]string{s.listen}) }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatal(err)
	}
	r := s.sendHashed(t, "PUT /bkt/a", "body", "body")
	require.NoError(t, library.ShutDown())
	<-ended
	if h, ok := got.(*utils.HashReader); !ok || h.Type() != utils.HashTypeContentMD5 {
		t.Errorf("the body is a %T; status %d: %s", got, r.status, r.body)
	}
}

// bodyTaker is a backend that passes the body of a put to a function.
type bodyTaker struct {
	versity.BackendUnsupported
	take func(context.Context, io.Reader, *int64) error
}

func (bodyTaker) GetBucketAcl(context.Context, *s3.GetBucketAclInput) ([]byte, error) {
	return nil, nil
}

func (bodyTaker) GetObjectLockConfiguration(context.Context, string) ([]byte, error) {
	return []byte("{}"), nil
}

func (b bodyTaker) PutObject(ctx context.Context, in s3response.PutObjectInput) (s3response.PutObjectOutput, error) {
	return s3response.PutObjectOutput{}, b.take(ctx, in.Body, in.ContentLength)
}
