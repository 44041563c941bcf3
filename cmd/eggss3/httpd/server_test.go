package httpd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/utils"

	"eggsfs/internal/testing/require"
)

// pipes is a listener whose connections follow the fake clock.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, io.EOF
	}
}

func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

type fixture struct {
	*testing.T
	*Server
	ln *pipes
}

const download = 1 << 20 // bytes of /large

// handle reads 3 bytes of the body for /some, none for /none, and otherwise all. It responds with the count.
func handle(ctx *fasthttp.RequestCtx) {
	body, _ := ctx.UserValue(string(utils.ContextKeyBodyReader)).(io.Reader)
	switch path := string(ctx.Path()); {
	case path == "/large":
		ctx.SetBodyStream(strings.NewReader(strings.Repeat("x", download)), download)
		return
	case path == "/slow":
		defer time.Sleep(interimEvery * 7 / 2)
	case path == "/some":
		body = io.LimitReader(body, 3)
	case path == "/none" || body == nil:
		return
	}
	n, err := io.Copy(io.Discard, body)
	fmt.Fprint(ctx, n, " ", errors.Is(err, errTimeout))
}

// serve runs a test with a server, on a fake clock.
func serve(t *testing.T, limit int, test func(f fixture)) {
	synctest.Test(t, func(t *testing.T) {
		server := &fasthttp.Server{
			Handler: handle, StreamRequestBody: true, NoDefaultDate: true, Logger: silent{},
			ErrorHandler: func(ctx *fasthttp.RequestCtx, _ error) { ctx.SetStatusCode(http.StatusBadRequest) },
		}
		f := fixture{t, New(server, limit), &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- f.Serve(ctx, []net.Listener{f.ln}, nil) }()
		test(f)
		stop()
		require.NoError(t, <-ended)
		time.Sleep(time.Hour) // the server's workers notice that it has stopped
	})
}

type silent struct{}

func (silent) Printf(string, ...any) {}

type peer struct {
	net.Conn
	r *bufio.Reader
}

// dial connects, sends a text, and waits until the server has done what it can.
func (f fixture) dial(text string) peer {
	client, server := net.Pipe()
	f.ln.conns <- server
	p := peer{client, bufio.NewReader(client)}
	p.send(text)
	return p
}

func (p peer) send(text string) {
	if text != "" {
		go func() { _, _ = io.WriteString(p, text) }()
	}
	synctest.Wait()
}

// want reads a response, and returns whether the connection stays open.
func (f fixture) want(p peer, body string) bool {
	f.Helper()
	r, err := http.ReadResponse(p.r, nil)
	require.NoError(f, err)
	if got, err := io.ReadAll(r.Body); err != nil || r.StatusCode != http.StatusOK || string(got) != body {
		f.Errorf("response %d %.20q, %v; want %.20q", r.StatusCode, got, err, body)
	}
	synctest.Wait()
	return !r.Close
}

func head(path, header string) string {
	return "PUT " + path + " HTTP/1.1\r\nHost: h\r\n" + header + "\r\n\r\n"
}

var (
	empty   = head("/none", "Content-Length: 0")
	stalled = head("/all", "Content-Length: 20000") + strings.Repeat("x", 10000)
)

func TestTimeouts(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": headerTime, "GET / HTTP/1.1\r\nHo": headerTime, empty: idleTime, stalled: stallTime,
	} {
		serve(t, 10, func(f fixture) {
			began := time.Now()
			got, err := io.ReadAll(f.dial(text))
			if took := time.Since(began); err != nil || took != want {
				f.Errorf("%.30q is closed after %v, want %v: %v", text, took, want, err)
			}
			if text == stalled && !strings.HasSuffix(string(got), "10000 true") {
				f.Errorf("a stalled upload gets %q", got)
			}
		})
	}
}

// TestSlowTransfers: a transfer may take any time while it makes progress.
func TestSlowTransfers(t *testing.T) {
	serve(t, 10, func(f fixture) {
		p := f.dial(stalled)
		for range 10 {
			time.Sleep(stallTime - time.Second)
			p.send(strings.Repeat("x", 1000))
		}
		f.want(p, "20000 false")
		p.send(head("/large", "Content-Length: 0"))
		for range 10 {
			time.Sleep(stallTime - time.Second)
			_, err := io.ReadFull(p, make([]byte, 10))
			require.NoError(f, err)
		}
		time.Sleep(2 * stallTime)
		if rest, _ := io.ReadAll(p); len(rest) > 0 {
			f.Errorf("a stalled download is still served: %d bytes", len(rest))
		}
	})
}

// TestRestOfBody: what a handler left of a chunked body was parsed as the next request.
func TestRestOfBody(t *testing.T) {
	const chunked, chunks = "Transfer-Encoding: chunked", "3\r\nabc\r\n0\r\n\r\n"
	serve(t, 10, func(f fixture) {
		p, began := f.dial(""), time.Now()
		for path, want := range map[string]string{"/all": "3 false", "/some": "3 false", "/none": ""} {
			p.send(head(path, chunked) + chunks)
			f.want(p, want)
			p.send(empty)
			if !f.want(p, "") || time.Since(began) > 0 {
				f.Errorf("after %s the connection is closed, or the server has waited %v", path, time.Since(began))
			}
		}
		p.send(head("/some", chunked) + "3\r\nabc\r\n")
		if f.want(p, "3 false") {
			f.Error("a connection stays open in the middle of a body")
		}
	})
}

// TestFormIsStreamed: the server parsed and stored each body of this type before the handler ran.
func TestFormIsStreamed(t *testing.T) {
	serve(t, 10, func(f fixture) {
		f.want(f.dial(head("/all", "Content-Length: 7\r\nContent-Type: multipart/form-data; boundary=b")+"no form"), "7 false")
	})
}

// TestLimit: idle connections made all others fail. Now they give way, and busy ones do not.
func TestLimit(t *testing.T) {
	serve(t, 3, func(f fixture) {
		busy, idle := f.dial(stalled), f.dial(empty)
		f.want(idle, "")
		began := time.Now()
		for range 20 {
			f.dial("GET")
		}
		if _, err := idle.r.ReadByte(); !errors.Is(err, io.EOF) || time.Since(began) > 0 || f.Full() {
			f.Errorf("the idle connection: %v after %v; full: %v", err, time.Since(began), f.Full())
		}
		f.want(f.dial(empty), "")
		f.dial(stalled)
		f.dial(head("/large", "Content-Length: 0"))
		if _, err := f.dial(empty).r.ReadByte(); !errors.Is(err, io.EOF) || !f.Full() {
			f.Errorf("a fourth busy connection: %v; full: %v", err, f.Full())
		}
		busy.send(strings.Repeat("x", 10000))
		if f.want(busy, "20000 false"); f.Full() {
			f.Error("the server is still full")
		}
	})
}

// TestTruncatedRequest: a body that ends within its first 8 KiB is the client's error, and no internal one.
func TestTruncatedRequest(t *testing.T) {
	server, ctx := &fasthttp.Server{ErrorHandler: func(*fasthttp.RequestCtx, error) {}}, &fasthttp.RequestCtx{}
	New(server, 1)
	if server.ErrorHandler(ctx, io.ErrUnexpectedEOF); ctx.Response.StatusCode() != http.StatusBadRequest {
		t.Errorf("status %d", ctx.Response.StatusCode())
	}
}

// What follows a broken chunk must not be served as a request.
func TestBrokenChunkEndsConnection(t *testing.T) {
	serve(t, 10, func(f fixture) {
		p := f.dial(head("/all", "Transfer-Encoding: chunked") + "3\r\nabcX0\r\n\r\n" + empty)
		defer p.Close()
		if f.want(p, "3 false") {
			f.Error("the connection stays open")
		}
	})
}
