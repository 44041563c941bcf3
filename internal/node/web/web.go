package web

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/metrics"
	"eggsfs/internal/metrics/expose"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Limits of the server, which is for a few people and monitors.
const (
	readTimeout  = 5 * time.Second
	writeTimeout = 30 * time.Second
	maxHeader    = 16 << 10        // bytes
	askTimeout   = 3 * time.Second // without progress, in one round to all nodes
	statusAge    = time.Second     // the cluster's status is asked for this often at most
)

// Reporter is what the server needs to know of its node.
type Reporter interface {
	// NodeStatus returns this node's own status.
	NodeStatus() *wire.NodeStatus
	// ClusterStatus asks every node, and applies health.Public before the diagnosis.
	ClusterStatus(ctx context.Context) (*client.ClusterStatus, error)
	// Waiting says why the node is not ready; "" when it is.
	Waiting() string
	// MissingRedundancy says why some node of a cluster with this status can't be stopped; "" when any one can.
	MissingRedundancy(ctx context.Context, st *client.ClusterStatus) string
	// Group returns the status of a replica, the checksum of its state, and the index of the entry after which its
	// state had that checksum. nil: this node has no replica of the group.
	Group(g eggs.GroupID) (s *wire.GroupStatus, hash, index uint64)
}

// Server is the HTTP server of one node.
type Server struct {
	report Reporter
	log    *slog.Logger
	http   *http.Server
	ln     net.Listener

	self    atomic.Uint64          // the id of the node, once a page has needed it
	open    atomic.Bool            // report is set
	waiting atomic.Pointer[string] // what the node waits for until then
	lacking atomic.Pointer[string] // the last result of missingRedundancy

	mu     sync.Mutex
	status *client.ClusterStatus // of the last query
	asked  time.Time             // when that was
	err    error

	shards    survey
	estimator estimator
	space     spaceHistory
	work      workHistory
	recovery  diskRecovery
}

// Listen answers on ln until Close. Until Open, /healthz succeeds and all other requests fail with 503.
func Listen(ln net.Listener, log *slog.Logger) *Server {
	s := &Server{log: log, ln: ln}
	s.SetWaiting("the node is starting")
	handler := s.whenOpen(s.routes())
	if addr, err := netip.ParseAddrPort(s.Addr()); err == nil && addr.Addr().IsLoopback() {
		handler = refuseHostNames(handler)
	}
	s.http = &http.Server{
		Handler: handler, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
		MaxHeaderBytes: maxHeader, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	go func() {
		if err := s.http.Serve(ln); err != nil && !errors.Is(err, http.ErrServerClosed) {
			log.Error("status page ended", "err", err)
		}
	}()
	return s
}

// SetWaiting sets the reason with which requests fail until Open.
func (s *Server) SetWaiting(why string) { s.waiting.Store(&why) }

// Open begins to serve all routes. It must be called at most once.
func (s *Server) Open(r Reporter) {
	s.report = r
	s.open.Store(true)
}

func (s *Server) whenOpen(routes http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.open.Load() && r.URL.Path != "/healthz" {
			http.Error(w, "not ready: "+*s.waiting.Load(), http.StatusServiceUnavailable)
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// refuseHostNames serves only requests for localhost or an IP address. A web site can point any other name at loopback,
// and then read the page through the operator's browser. A request without a host, as of HTTP/1.0, is no browser's.
func refuseHostNames(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := (&url.URL{Host: r.Host}).Hostname()
		if _, err := netip.ParseAddr(host); err != nil && r.Host != "" && !strings.EqualFold(host, "localhost") {
			http.Error(w, "this page listens on loopback, so Host must be localhost or an IP address: "+
				"use one in the URL, or let your proxy rewrite the header", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Addr returns the address that it listens on.
func (s *Server) Addr() string { return s.ln.Addr().String() }

// Close ends the server and the requests in progress.
func (s *Server) Close() error { return s.http.Close() }

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", expose.Handler(metrics.OfNode(), s.measure))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("ok\n"))
	})
	mux.HandleFunc("GET /readyz", s.readyz)
	mux.HandleFunc("GET /api/node", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, health.Public(s.report.NodeStatus()))
	})
	mux.HandleFunc("GET /api/status", s.clusterStatus)
	mux.HandleFunc("GET /api/groups/{group}", s.groupStatus)
	mux.HandleFunc("GET /fragment", s.firstPage("body"))
	mux.HandleFunc("GET /{$}", s.firstPage("page"))
	mux.HandleFunc("GET /node/{id}", s.detailPage("node", (*model).nodeIDs, (*model).node))
	mux.HandleFunc("GET /disk/{id}", s.detailPage("disk", (*model).diskIDs, (*model).disk))
	mux.HandleFunc("GET /disks", s.disksPage)
	mux.HandleFunc("GET /groups", s.groupsPage)
	mux.HandleFunc("GET /docs/all", s.wholeManual)
	mux.HandleFunc("GET /docs/{page...}", s.manualPage("."))
	mux.HandleFunc("GET /runbook/{page...}", s.manualPage("runbook"))
	return mux
}

// cluster returns the status of all nodes, at most statusAge old, so that many open pages cost no more than one. They
// share the answer, so the query does not end with the request that asked it.
func (s *Server) cluster() (*client.ClusterStatus, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.asked) > statusAge {
		ctx, cancel := progress.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		s.status, s.err = s.report.ClusterStatus(ctx)
		s.asked = time.Now()
		if s.err == nil {
			s.work.record(s.asked, s.status.Nodes)
		}
	}
	return s.status, s.err
}

func (s *Server) clusterStatus(w http.ResponseWriter, _ *http.Request) {
	st, err := s.fullStatus()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	writeJSON(w, st)
}

func (s *Server) groupStatus(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("group")
	n, err := strconv.Atoi(name)
	if name == "cdc" {
		n, err = int(eggs.CDCGroup), nil
	}
	if err != nil || n < 0 || n >= eggs.Groups {
		http.Error(w, "no such group: 0 to 255, or cdc", http.StatusNotFound)
		return
	}
	g, hash, index := s.report.Group(eggs.GroupID(n))
	if g == nil {
		http.Error(w, "this node holds no replica of the group", http.StatusNotFound)
		return
	}
	writeJSON(w, map[string]any{"group": g, "state_hash": strconv.FormatUint(hash, 16), "hash_index": index})
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(withTexts(v))
}
