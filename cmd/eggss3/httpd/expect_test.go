package httpd

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

const expect = "\r\nExpect: 100-continue"

// A client is asked for its body when the handler reads it, and the connection stays usable.
func TestContinueWhenRead(t *testing.T) {
	long := strings.Repeat("x", 20000)
	for header, body := range map[string]string{
		"Content-Length: 20000": long, "Transfer-Encoding: chunked": "4e20\r\n" + long + "\r\n0\r\n\r\n",
	} {
		serve(t, 10, func(f fixture) {
			p := f.dial("")
			defer p.Close()
			for _, spelled := range []string{expect, strings.ToUpper(expect)} {
				p.send(head("/all", header+spelled))
				r, err := http.ReadResponse(p.r, nil)
				require.NoError(f, err)
				if r.StatusCode != http.StatusContinue {
					f.Fatalf("%s: status %d", header, r.StatusCode)
				}
				if p.send(body); !f.want(p, "20000 false") {
					f.Errorf("%s: the connection is closed", header)
				}
			}
		})
	}
}

// A request that is answered without its body gets no 100 Continue, and no delay. The connection ends, since it is
// unknown whether a body follows; one that does is drained.
func TestNoContinueWhenRefused(t *testing.T) {
	for _, header := range []string{"Content-Length: 5", "Transfer-Encoding: chunked"} {
		serve(t, 10, func(f fixture) {
			began, p := time.Now(), f.dial(head("/none", header+expect))
			defer p.Close()
			if f.want(p, "") || time.Since(began) != 0 {
				f.Errorf("%s: the connection stays open, or the response took %v", header, time.Since(began))
			}
			_, err := io.WriteString(p, empty)
			require.NoError(f, err)
			if _, err := p.r.ReadByte(); err != io.EOF {
				f.Errorf("%s: a late body was taken for a request: %v", header, err)
			}
		})
	}
}

// A client need not wait, and cannot set the hidden length itself.
func TestBodyWithoutContinue(t *testing.T) {
	serve(t, 10, func(f fixture) {
		p := f.dial("")
		defer p.Close()
		for _, header := range []string{expect, "\r\n" + hiddenLength + ": 3 100-continue"} {
			if p.send(head("/all", "Content-Length: 5"+header) + "12345"); !f.want(p, "5 false") {
				f.Errorf("%q: the connection is closed", header)
			}
		}
	})
}
