package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"eggsfs/client"
	"eggsfs/fuse"
	"eggsfs/internal/metrics"
	"eggsfs/internal/metrics/expose"
)

// metricsTimeout is how long a monitor may take for its request, and for reading the answer.
const metricsTimeout = 10 * time.Second

// readMetrics checks --metrics.
func (s *settings) readMetrics() error {
	if s.metrics == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(s.metrics)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return fmt.Errorf("--metrics %s: must be HOST:PORT", s.metrics)
	}
	s.mount.Measure = true
	return nil
}

// listenMetrics takes the address of --metrics before anything is mounted. It returns nil without that flag.
func (s *settings) listenMetrics() (net.Listener, error) {
	if s.metrics == "" {
		return nil, nil
	}
	ln, err := net.Listen("tcp", s.metrics)
	if err != nil {
		return nil, fmt.Errorf("--metrics %s: %w", s.metrics, err)
	}
	return ln, nil
}

// serveMetrics answers Prometheus and "eggs top --mount" until ln is closed.
func serveMetrics(ln net.Listener, m *fuse.Mounted, c client.API) {
	measure := func(to metrics.Sink) {
		m.Measure(to)
		measureClient(to, c)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", expose.Handler(metrics.OfMount(), measure))
	mux.HandleFunc("GET /api/mount", func(w http.ResponseWriter, _ *http.Request) {
		var all metrics.Samples
		measure(&all)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(all)
	})
	server := &http.Server{Handler: mux, ReadTimeout: metricsTimeout, WriteTimeout: metricsTimeout}
	_ = server.Serve(ln)
}

// measureClient gives what the client of the cluster has done, as far as it counts.
func measureClient(to metrics.Sink, c client.API) {
	if x, ok := c.(interface{ Counters() client.Counters }); ok {
		n := x.Counters()
		to.Value(metrics.MountHedged, float64(n.Hedged))
		to.Value(metrics.MountRebuilt, float64(n.Rebuilt))
		to.Value(metrics.MountRetries, float64(n.Retries))
		to.Value(metrics.MountLostReads, float64(n.LostReads))
		to.Value(metrics.MountBad, float64(n.BadBlocks))
		to.Value(metrics.MountSent, float64(n.BytesPut))
		to.Value(metrics.MountReceived, float64(n.BytesGot))
	}
	if x, ok := c.(interface{ Pending() int }); ok {
		to.Value(metrics.MountBehind, float64(x.Pending()))
	}
}
