package httpd

import (
	"net/http"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestInterimResponses: the clients that are known to accept them get them until the response, and no longer.
func TestInterimResponses(t *testing.T) {
	const boto, proxy = "User-Agent: Boto3/1.40.0 Botocore/1.40.0", "\r\nX-Forwarded-For: 192.0.2.1"
	for header, interim := range map[string]int{
		boto: 3, "User-Agent: aws-cli/2.31.0": 3, boto + proxy: 0, "User-Agent: rclone/v1.60.1": 0,
	} {
		serve(t, 10, func(f fixture) {
			p := f.dial(head("/slow", header+"\r\nContent-Length: 1") + "x")
			for range interim {
				r, err := http.ReadResponse(p.r, nil)
				require.NoError(f, err)
				if r.StatusCode != http.StatusContinue {
					f.Fatalf("%q got %s", header, r.Status)
				}
			}
			f.want(p, "1 false")
			if extra, err := p.r.ReadString('\n'); err == nil {
				f.Errorf("%q follows the response", extra)
			}
		})
	}
}
