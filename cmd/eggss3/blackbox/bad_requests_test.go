package blackbox

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// endless is a body without an end: a gateway that does not reject it at once would read forever.
type endless struct {
	context.Context
	sent int
}

func (e *endless) Read(p []byte) (int, error) {
	if e.sent > 1<<20 {
		<-e.Done()
		return 0, e.Err()
	}
	for i := range p {
		p[i] = '<'
	}
	e.sent += len(p)
	return len(p), nil
}

// memory is the most that the gateway has taken, in MiB.
func (g *gate) memory(t *testing.T) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", g.p.PID()))
	require.NoError(t, err)
	m := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(b)
	kib, err := strconv.Atoi(string(m[1]))
	require.NoError(t, err)
	return kib / 1024
}

// send sends a request on a connection of its own and returns the response, even if the gateway responds and closes the
// connection before the request is fully written. In that case net/http's client may report the failed write instead.
func (g *gate) send(r *http.Request) (status string, body []byte, err error) {
	conn, err := net.Dial("tcp", g.addr)
	if err != nil {
		return "", nil, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(wait.Limit)); err != nil {
		return "", nil, err
	}
	go r.Write(conn)
	answer, err := http.ReadResponse(bufio.NewReader(conn), r)
	if err != nil {
		return "", nil, err
	}
	body, err = io.ReadAll(answer.Body)
	return answer.Status, body, err
}

var codeOf = regexp.MustCompile("<Code>(.*?)</Code>")

// TestBadRequests: what is no request, is signed wrongly, or never ends gets S3's own errors, takes little memory, and
// leaves nothing.
func TestBadRequests(t *testing.T) {
	s := use(t)
	addr, err := cluster.FreeAddr()
	require.NoError(t, err)
	g := &gate{s: s, name: "gateway of bad requests", addr: addr}
	require.NoError(t, g.start())
	defer g.kill()
	dir := s.bucket(t, "bad-requests")
	defer s.drop(t, "bad-requests")
	before := g.memory(t)
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	const without = "UNSIGNED-PAYLOAD"
	for _, test := range []struct {
		name, method, path string
		change             func(r *http.Request) // after it was signed
		key, hash          string
		body               io.Reader
		length             int64
		want               string
	}{
		{name: "another secret", key: "a wrong secret", want: "SignatureDoesNotMatch"},
		{name: "changed after it was signed", want: "SignatureDoesNotMatch", change: func(r *http.Request) {
			r.URL.RawQuery = "prefix=x"
		}},
		{name: "an unknown account", want: "InvalidAccessKeyId", change: func(r *http.Request) {
			r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), access, "nobody", 1))
		}},
		{name: "no signature", want: "AccessDenied", change: func(r *http.Request) { r.Header.Del("Authorization") }},
		{
			name: "other bytes than were signed", method: "PUT", path: "/o", body: strings.NewReader("other"), length: 5,
			hash: hex.EncodeToString(make([]byte, sha256.Size)), want: "XAmzContentSHA256Mismatch",
		},
		{name: "a huge header", want: "RequestHeaderSectionTooLarge", change: func(r *http.Request) {
			r.Header.Set("x-amz-meta-a", strings.Repeat("x", 20_000))
		}},
		{
			name: "an endless object", method: "PUT", path: "/o", body: &endless{Context: ctx}, length: 1 << 50, hash: without,
			want: "EntityTooLarge",
		},
		{
			name: "an object without a length", method: "PUT", path: "/o", body: &endless{Context: ctx}, length: -1, hash: without,
			want: "MissingContentLength",
		},
		{
			name: "an endless list", method: "POST", path: "?delete=", body: &endless{Context: ctx}, length: 1 << 40, hash: without,
			want: "MaxMessageLengthExceeded",
		},
		{
			name: "a list without a length", method: "POST", path: "?delete=", body: &endless{Context: ctx}, length: -1, hash: without,
			want: "MissingContentLength",
		},
		{
			name: "settings of garbage", method: "PUT", path: "?versioning=", body: strings.NewReader("<<<"), length: 3,
			hash: without, want: "InvalidRequest",
		},
	} {
		r, err := http.NewRequestWithContext(ctx, test.method, g.url()+"/bad-requests"+test.path, test.body)
		require.NoError(t, err)
		r.ContentLength = test.length
		if test.hash == "" {
			test.hash = hex.EncodeToString(sha256.New().Sum(nil))
		}
		key := aws.Credentials{AccessKeyID: access, SecretAccessKey: secret}
		if test.key != "" {
			key.SecretAccessKey = test.key
		}
		r.Header.Set("X-Amz-Content-Sha256", test.hash)
		require.NoError(t, v4.NewSigner().SignHTTP(ctx, key, r, test.hash, "s3", region, time.Now()))
		if test.change != nil {
			test.change(r)
		}
		status, text, err := g.send(r)
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		if code := codeOf.FindSubmatch(text); code == nil || string(code[1]) != test.want {
			t.Errorf("%s: %s %s", test.name, status, text)
		}
	}
	garbage(t, g)
	if after := g.memory(t); after > before+100 {
		t.Errorf("the gateway took %d MiB, and %d before", after, before)
	}
	if left, err := filepath.Glob(dir + "/*"); err != nil || len(left) > 0 {
		t.Errorf("this is left: %v %v", left, err)
	}
}

// garbage sends bytes that are no HTTP.
func garbage(t *testing.T, g *gate) {
	t.Helper()
	random := randomBytes(t, 3)
	for range 50 {
		c, err := net.Dial("tcp", g.addr)
		require.NoError(t, err)
		b := make([]byte, 10_000)
		_, _ = random.Read(b)
		_, _ = c.Write(b) // it may hang up before it has all
		require.NoError(t, c.SetDeadline(time.Now().Add(wait.Limit)))
		answer, err := io.ReadAll(c)
		c.Close()
		if os.IsTimeout(err) || len(answer) > 0 && !codeOf.Match(answer) {
			t.Fatalf("garbage was answered %q, %v", answer, err)
		}
	}
}
