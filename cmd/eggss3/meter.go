package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"

	"eggsfs/internal/metrics"
	"eggsfs/internal/metrics/expose"
)

// monitorTime is the timeout for reading a monitor's request, for writing the response, and for the health check of the
// cluster.
const monitorTime = 10 * time.Second

// meter counts requests.
type meter struct {
	running        atomic.Int64
	received, sent atomic.Uint64 // bytes of bodies
	by             map[string]*tally
}

// tally is the requests of one operation.
type tally struct {
	took     metrics.Durations
	outcomes [len(outcomes)]atomic.Uint64
}

// outcomes are what becomes of requests: a refusal is the client's fault, a failure is not.
var outcomes = [...]string{"ok", "refused", "failed"}

func newMeter() *meter {
	m := &meter{by: map[string]*tally{settingsOf: {}, unknown: {}}}
	for _, o := range operations {
		m.by[o.name] = &tally{}
	}
	return m
}

// admit returns a middleware that refuses a request while limit requests are running. It replaces versitygw's limiter,
// whose count is private, so that /readyz and the refusals depend on one number.
func (m *meter) admit(limit int) fiber.Handler {
	return func(ctx fiber.Ctx) error {
		for {
			running := m.running.Load()
			if running >= int64(limit) {
				err := s3err.GetAPIError(s3err.ErrSlowDown)
				return ctx.Status(err.HTTPStatusCode).Send(err.XMLBody(utils.EnsureRequestIDs(ctx)))
			}
			if m.running.CompareAndSwap(running, running+1) {
				defer m.running.Add(-1)
				return ctx.Next()
			}
		}
	}
}

// count is a middleware that counts a request.
func (m *meter) count(ctx fiber.Ctx) error {
	began, status := time.Now(), http.StatusInternalServerError
	defer func() {
		t := m.by[operationOf(ctx).name]
		t.took.Observe(time.Since(began))
		outcome := 0
		switch {
		case status >= http.StatusInternalServerError:
			outcome = 2
		case status >= http.StatusBadRequest:
			outcome = 1
		}
		t.outcomes[outcome].Add(1)
		m.received.Add(uint64(max(ctx.Request().Header.ContentLength(), 0)))
		m.sent.Add(uint64(max(lengthOf(ctx), 0)))
	}()
	err := ctx.Next()
	if err == nil {
		status = ctx.Response().StatusCode()
	}
	return err
}

// lengthOf returns the bytes of an answer's body, negative if unknown.
func lengthOf(ctx fiber.Ctx) int {
	switch r := ctx.Response(); {
	case ctx.Method() == http.MethodHead:
		return 0
	case r.IsBodyStream(): // Body would read it
		return r.Header.ContentLength()
	default:
		return len(r.Body())
	}
}

// measure gives the counts.
func (m *meter) measure(to metrics.Sink) {
	to.Value(metrics.S3Running, float64(m.running.Load()))
	to.Value(metrics.S3Received, float64(m.received.Load()))
	to.Value(metrics.S3Sent, float64(m.sent.Load()))
	for name, t := range m.by {
		c := t.took.Counts()
		if c.Total() == 0 {
			continue
		}
		to.Durations(metrics.S3Time, c, name)
		for i, outcome := range outcomes {
			to.Value(metrics.S3Requests, float64(t.outcomes[i].Load()), name, outcome)
		}
	}
}

// listen answers monitors at an address, until the listener is closed. readiness says why requests are not served.
func (m *meter) listen(addr string, readiness func(context.Context) error) (net.Listener, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("--http %s: %w", addr, err)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", expose.Handler(metrics.OfGateway(), m.measure))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), monitorTime/2)
		defer cancel()
		if err := readiness(ctx); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ready")
	})
	server := &http.Server{Handler: mux, ReadTimeout: monitorTime, WriteTimeout: monitorTime}
	go func() { _ = server.Serve(ln) }()
	return ln, nil
}
