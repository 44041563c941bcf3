package httpd

import (
	"bytes"
	"io"
	"net"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// An upload is answered when it is stored, which takes minutes behind many others on a slow link to the cluster. boto3
// and the AWS CLI give up after 60 s without a byte, and send the upload again. Interim responses restart that timeout.

// interimEvery leaves a third of that timeout for a full link to the client.
const interimEvery = 40 * time.Second

// acceptsInterim reports whether the peer is known to skip any number of interim responses. HTTP requires that of all,
// but some libraries accept only a few, and some proxies only those that they have asked for.
func acceptsInterim(h *fasthttp.RequestHeader, expects bool) bool {
	agent := h.UserAgent()
	botocore := bytes.Contains(agent, []byte("Botocore/")) || bytes.HasPrefix(agent, []byte("aws-cli/"))
	return botocore && h.IsHTTP11() && (expects || len(h.Peek(fasthttp.HeaderXForwardedFor)) == 0)
}

// sendInterim sends 100 Continue at intervals. Nothing is sent after stop has returned.
func sendInterim(conn net.Conn) (stop func()) {
	done := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(interimEvery):
			}
			if _, err := io.WriteString(conn, continueResponse); err != nil {
				_ = conn.Close() // a response must not follow a part of this one
				return
			}
		}
	})
	return func() {
		close(done)
		sender.Wait()
	}
}
