package httpd

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/utils"
)

// Timeouts of connections.
const (
	headerTime = 30 * time.Second // for the TLS handshake, and for a request's header and first 8 KiB
	idleTime   = 75 * time.Second // between requests: longer than the 60 s for which load balancers keep connections
	stallTime  = 60 * time.Second // without a byte of a body; S3 allows 20 s
	stopTime   = 10 * time.Second // for running requests when the server stops
)

// Server limits the connections of an HTTP server.
type Server struct {
	http  *fasthttp.Server
	table table
}

// New takes over a server that streams request bodies and has not started. limit is the number of open connections.
func New(server *fasthttp.Server, limit int) *Server {
	s := &Server{http: server, table: table{limit: limit, open: make(map[net.Conn]*list.Element)}}
	server.Concurrency = math.MaxInt32 // the table has the limit
	server.ConnState, server.HeaderReceived = s.table.changed, hideExpectation
	server.ReadTimeout, server.IdleTimeout = headerTime, idleTime
	server.DisablePreParseMultipartForm = true // it would store the whole form before any signature is checked
	handle, refuse := server.Handler, server.ErrorHandler
	server.Handler = func(ctx *fasthttp.RequestCtx) { s.handle(ctx, handle) }
	server.ErrorHandler = func(ctx *fasthttp.RequestCtx, err error) {
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed):
			ctx.SetStatusCode(http.StatusRequestTimeout)
		case errors.Is(err, io.ErrUnexpectedEOF):
			ctx.SetStatusCode(http.StatusBadRequest)
		default:
			refuse(ctx, err)
		}
	}
	return s
}

func (s *Server) handle(ctx *fasthttp.RequestCtx, next fasthttp.RequestHandler) {
	// Without a deadline, the connection applies stallTime.
	if !s.table.begin(ctx.Conn()) || ctx.Conn().SetReadDeadline(time.Time{}) != nil {
		ctx.SetStatusCode(http.StatusServiceUnavailable)
		ctx.SetConnectionClose()
		return
	}
	expects := restoreExpectation(&ctx.Request)
	if expects {
		defer continueOnRead(ctx.Conn())()
	}
	if acceptsInterim(&ctx.Request.Header, expects) {
		defer sendInterim(ctx.Conn())()
	}
	if ctx.RequestBodyStream() != nil {
		b := &body{ctx: ctx}
		ctx.SetUserValue(string(utils.ContextKeyBodyReader), b)
		defer b.drain()
	}
	next(ctx)
}

// Full reports whether all connections are busy, so that new ones are closed.
func (s *Server) Full() bool { return s.table.full() }

// Listen listens at HOST:PORT, on each address of the host.
func Listen(ctx context.Context, address string) (all []net.Listener, err error) {
	host, port, err := net.SplitHostPort(address)
	hosts := []string{host}
	if err == nil && host != "" {
		hosts, err = net.DefaultResolver.LookupHost(ctx, host)
	}
	slices.Sort(hosts)
	for _, h := range slices.Compact(hosts) {
		if err != nil {
			break
		}
		var ln net.Listener
		if ln, err = net.Listen("tcp", net.JoinHostPort(h, port)); err == nil {
			all = append(all, ln)
		}
	}
	if err != nil {
		closeAll(all)
		return nil, fmt.Errorf("listen at %s: %w", address, err)
	}
	return all, nil
}

func closeAll(listeners []net.Listener) {
	for _, ln := range listeners {
		_ = ln.Close()
	}
}

// Serve serves until ctx ends or a listener fails, and closes the listeners. With a loaded certificate it uses TLS.
func (s *Server) Serve(ctx context.Context, listeners []net.Listener, cert *Certificate) (err error) {
	defer closeAll(listeners) // the server knows only those that it has begun to serve
	failed := make(chan error, len(listeners))
	for _, ln := range listeners {
		ln = stallListener{ln, stallTime}
		if cert != nil {
			ln = tls.NewListener(ln, cert.config())
		}
		go func() { failed <- s.http.Serve(ln) }()
	}
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	_ = s.http.ShutdownWithContext(stop) // requests that are still running end with the process
	return err
}
