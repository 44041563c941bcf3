package main

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3api/utils"

	"eggsfs/internal/testing/require"
)

// chunkSize is the size of the smallest chunk that may precede another one.
const chunkSize = 8192

// trailed is a body in the aws-chunked encoding that ends with a checksum, unless algorithm is empty.
type trailed struct {
	data, algorithm, sum string
	signed               bool
	newline              string // what follows sum, before the end of its line
}

func sumOf(t *testing.T, algorithm, data string) string {
	t.Helper()
	h, err := utils.NewHashReader(strings.NewReader(data), "", utils.HashType(algorithm))
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, h)
	require.NoError(t, err)
	return h.Sum()
}

func hmacOf(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func scopeAt(now time.Time) string { return now.Format("20060102") + "/us-east-1/s3/aws4_request" }

func signingKey(now time.Time) []byte {
	key := []byte("AWS4" + testSecret)
	for part := range strings.SplitSeq(scopeAt(now), "/") {
		key = hmacOf(key, part)
	}
	return key
}

// encode returns the body on the wire. signature is that of the request's header.
func (b trailed) encode(now time.Time, signature string) string {
	key := signingKey(now)
	sign := func(kind string, contents ...string) string {
		text := fmt.Sprintf("AWS4-HMAC-SHA256-%s\n%s\n%s\n%s",
			kind, now.Format("20060102T150405Z"), scopeAt(now), signature)
		for _, c := range contents {
			text += fmt.Sprintf("\n%x", sha256.Sum256([]byte(c)))
		}
		signature = fmt.Sprintf("%x", hmacOf(key, text))
		return signature
	}
	var wire strings.Builder
	for _, chunk := range append(slices.Collect(slices.Chunk([]byte(b.data), chunkSize)), nil) {
		fmt.Fprintf(&wire, "%x", len(chunk))
		if b.signed {
			wire.WriteString(";chunk-signature=" + sign("PAYLOAD", "", string(chunk)))
		}
		wire.WriteString("\r\n")
		if chunk != nil {
			wire.WriteString(string(chunk) + "\r\n")
		}
	}
	if b.algorithm == "" {
		return wire.String() + "\r\n"
	}
	line := "x-amz-checksum-" + b.algorithm + ":" + b.sum
	wire.WriteString(line + b.newline + "\r\n")
	if b.signed {
		wire.WriteString("x-amz-trailer-signature:" + sign("TRAILER", line+"\n") + "\r\n")
	}
	return wire.String() + "\r\n"
}

// readSigned decodes a body with a CRC32 as a request does, with reads of at most size bytes.
func readSigned(t *testing.T, now time.Time, from io.Reader, length, size int) (string, error) {
	t.Helper()
	r, err := utils.NewSignedChunkReader(&signedChunks{from: bufio.NewReader(from)},
		utils.AuthData{Region: "us-east-1"}, "", signingKey(now), now, "x-amz-checksum-crc32", true, int64(length))
	require.NoError(t, err)
	var got bytes.Buffer
	_, err = io.CopyBuffer(struct{ io.Writer }{&got}, r, make([]byte, size))
	return got.String(), err
}

// TestSignedChunks: the result does not depend on where reads end, data that looks like a trailer stays as it is, and
// a body is refused wherever it is cut off.
func TestSignedChunks(t *testing.T) {
	now := time.Now().UTC()
	data := strings.Repeat("x", chunkSize) + "\r\n0;chunk-signature=\r\nx-amz-checksum-crc32:AAAAAA==\n" + afterChecksum
	for _, newline := range []string{"", "\n"} {
		wire := trailed{data, "crc32", sumOf(t, "crc32", data), true, newline}.encode(now, "")
		accept := func(from io.Reader, size int) {
			t.Helper()
			if got, err := readSigned(t, now, from, len(data), size); err != nil || got != data {
				t.Fatalf("newline %q, reads of %d: %d of %d bytes, %v", newline, size, len(got), len(data), err)
			}
		}
		for size := 1; size < 400; size++ {
			accept(strings.NewReader(wire), size)
		}
		accept(iotest.OneByteReader(strings.NewReader(wire)), 1024)
		accept(iotest.DataErrReader(strings.NewReader(wire)), 1024)
		for at := range len(wire) {
			if at > 100 && at < chunkSize { // within the first chunk's data
				continue
			}
			accept(io.MultiReader(strings.NewReader(wire[:at]), strings.NewReader(wire[at:])), 1024)
			if _, err := readSigned(t, now, strings.NewReader(wire[:at]), len(data), 1024); err == nil {
				t.Fatalf("newline %q: the first %d of %d bytes are accepted", newline, at, len(wire))
			}
		}
	}
}

// putTrailed sends a put, whose body has passed through edit.
func (s *server) putTrailed(t *testing.T, request string, b trailed, edit func(wire string) string) reply {
	t.Helper()
	payload, now := "STREAMING-UNSIGNED-PAYLOAD-TRAILER", time.Now().UTC()
	if b.signed {
		payload = signedTrailer
	}
	if b.algorithm == "" {
		payload = strings.TrimSuffix(payload, "-TRAILER")
	} else {
		request += "\nX-Amz-Trailer: x-amz-checksum-" + b.algorithm
	}
	r := s.newRequest(t, fmt.Sprintf("PUT %s\nContent-Encoding: aws-chunked\nX-Amz-Content-Sha256: %s\n"+
		"X-Amz-Decoded-Content-Length: %d", request, payload, len(b.data)), "")
	key := aws.Credentials{AccessKeyID: s.access, SecretAccessKey: testSecret}
	require.NoError(t, v4.NewSigner().SignHTTP(t.Context(), key, r, payload, "s3", "us-east-1", now))
	_, signature, _ := strings.Cut(r.Header.Get("Authorization"), "Signature=")
	wire := edit(b.encode(now, signature))
	r.Body, r.GetBody, r.ContentLength = io.NopCloser(strings.NewReader(wire)), nil, int64(len(wire))
	return roundTrip(t, r)
}

// TestTrailers: a put and a part accept each checksum in each form of trailer, also beside Content-MD5, and store
// nothing if either is wrong.
func TestTrailers(t *testing.T) {
	s := startServer(t)
	s.expect(t, 200, "PUT /bkt", "")
	data := strings.Repeat("trailer", 2000)
	for _, a := range types.ChecksumAlgorithm("").Values() {
		algorithm := strings.ToLower(string(a))
		t.Run(algorithm, func(t *testing.T) {
			for _, signed := range []bool{false, true} {
				for _, newline := range []string{"", "\n"} {
					s.testTrailer(t, trailed{data, algorithm, sumOf(t, algorithm, data), signed, newline})
				}
			}
		})
	}
	t.Run("empty", func(t *testing.T) { s.testTrailer(t, trailed{"", "sha1", sumOf(t, "sha1", ""), true, "\n"}) })
	t.Run("damaged", func(t *testing.T) {
		b := trailed{data, "crc32", sumOf(t, "crc32", data), true, "\n"}
		for _, x := range []struct{ mark, rest, code string }{
			{"\r\n0;chunk-signature", "", "IncompleteBody"},
			{afterChecksum, "\r\n\r\n", "IncompleteBody"},
			{afterChecksum, afterChecksum + strings.Repeat("0", 64) + "\r\n\r\n", "SignatureDoesNotMatch"},
		} {
			replaceEnd := func(wire string) string { return wire[:strings.Index(wire, x.mark)] + x.rest }
			s.putTrailed(t, "/bkt/damaged", b, replaceEnd).has(t, x.code)
		}
		s.expect(t, 404, "HEAD /bkt/damaged", "")
	})
}

func (s *server) testTrailer(t *testing.T, b trailed) {
	object := fmt.Sprintf("/bkt/%s-%d-%t-%d", b.algorithm, len(b.data), b.signed, len(b.newline))
	id := s.expect(t, 200, "POST "+object+"?uploads\nX-Amz-Checksum-Algorithm: "+strings.ToUpper(b.algorithm), "")
	upload := object + "?uploadId=" + id.element("UploadId")
	paths := []string{object, upload + "&partNumber=1"}
	rightMD5, wrongMD5 := "\nContent-MD5: "+sumOf(t, "md5", b.data), "\nContent-MD5: "+sumOf(t, "md5", "other")
	wrong := b
	wrong.sum = sumOf(t, b.algorithm, "other")
	for _, path := range paths {
		s.putTrailed(t, path, wrong, strings.Clone).has(t, "BadDigest")
		s.putTrailed(t, path+rightMD5, wrong, strings.Clone).has(t, "BadDigest")
		s.putTrailed(t, path+wrongMD5, b, strings.Clone).has(t, "BadDigest")
	}
	s.expect(t, 404, "HEAD "+object, "")
	if parts := s.expect(t, 200, "GET "+upload, "").body; strings.Contains(parts, "<Part>") {
		t.Errorf("%s: a refused part is stored: %s", object, parts)
	}
	for _, path := range paths {
		for _, request := range []string{path, path + rightMD5} {
			r := s.putTrailed(t, request, b, strings.Clone)
			if sum := r.header.Get("X-Amz-Checksum-" + b.algorithm); r.status != http.StatusOK || sum != b.sum {
				t.Errorf("%q: status %d, checksum %q, want %q: %s", request, r.status, sum, b.sum, r.body)
			}
		}
	}
	s.expect(t, 200, "GET "+upload, "").has(t, b.sum)
	if got := s.expect(t, 200, "GET "+object, "").body; got != b.data {
		t.Errorf("%s has %d of %d bytes", object, len(got), len(b.data))
	}
}

// testLastChunk: signed chunks without a trailer were stored if the body ended after the data, even if the last chunk
// was damaged.
func (s *server) testLastChunk(t *testing.T) {
	upload := "/bkt/cut?uploadId=" + s.expect(t, 200, "POST /bkt/cut?uploads", "").element("UploadId")
	for _, size := range []int{0, 10, 2*chunkSize + 10} {
		b := trailed{data: strings.Repeat("x", size), signed: true}
		const finalChunk = len("0;chunk-signature=") + 64 + len("\r\n\r\n")
		for _, path := range []string{"/bkt/cut", upload + "&partNumber=1"} {
			for _, missing := range []int{1, 2, 4, finalChunk - 1, finalChunk, finalChunk + 1, finalChunk + 2} {
				cut := func(wire string) string { return wire[:max(len(wire)-missing, 0)] }
				if r := s.putTrailed(t, path, b, cut); r.status != http.StatusBadRequest {
					t.Errorf("%s, %d bytes, without the last %d of the body: status %d", path, size, missing, r.status)
				}
			}
			if size > 0 {
				damage := func(wire string) string { return strings.Replace(wire, "x\r\n0;", "y\r\n0;", 1) }
				s.putTrailed(t, path, b, damage).has(t, "SignatureDoesNotMatch")
			}
		}
		s.expect(t, 404, "HEAD /bkt/cut", "")
		if parts := s.expect(t, 200, "GET "+upload, "").body; strings.Contains(parts, "<Part>") {
			t.Errorf("%d bytes: a refused part is stored: %s", size, parts)
		}
		if r := s.putTrailed(t, "/bkt/whole", b, strings.Clone); r.status != http.StatusOK {
			t.Errorf("%d bytes: status %d: %s", size, r.status, r.body)
		}
		if got := s.expect(t, 200, "GET /bkt/whole", "").body; got != b.data {
			t.Errorf("the object has %d of %d bytes", len(got), size)
		}
	}
	s.expect(t, 204, "DELETE "+upload, "")
}
