package workload

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// S3 is the URL of a gateway, and an account there.
type S3 struct{ URL, Access, Secret string }

// direct ignores the proxy of the environment, which would get the requests for a gateway in a network namespace.
var direct = &http.Client{Transport: &http.Transport{}}

// do sends a request without a body.
func (s S3) do(method, path string) error {
	ctx, cancel := context.WithTimeout(context.Background(), s3Limit)
	defer cancel()
	return s.Do(ctx, method, path, nil, io.Discard)
}

// Do sends a request once, with AWS Signature Version 4, and copies the response to out. The path must need no
// escaping.
func (s S3) Do(ctx context.Context, method, path string, content []byte, out io.Writer) error {
	r, err := http.NewRequestWithContext(ctx, method, s.URL+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	const headers = "host;x-amz-content-sha256;x-amz-date"
	now, bodySum := time.Now().UTC().Format("20060102T150405Z"), fmt.Sprintf("%x", sha256.Sum256(nil))
	if len(content) > 0 {
		bodySum = "UNSIGNED-PAYLOAD"
	}
	scope := now[:8] + "/us-east-1/s3/aws4_request"
	canonical := fmt.Sprintf("%s\n%s\n\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%s",
		method, path, r.Host, bodySum, now, headers, bodySum)
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, sha256.Sum256([]byte(canonical)))
	signature := []byte("AWS4" + s.Secret)
	for _, text := range append(strings.Split(scope, "/"), signed) { // the scope derives the key
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(text))
		signature = mac.Sum(nil)
	}
	r.Header.Set("X-Amz-Date", now)
	r.Header.Set("X-Amz-Content-Sha256", bodySum)
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		s.Access, scope, headers, signature))
	r.Close = true // the gateway may close an idle connection just as it is reused
	resp, err := direct.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		body, _ := io.ReadAll(resp.Body) // the status is the error
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, body)
	}
	_, err = io.Copy(out, resp.Body)
	return err
}
