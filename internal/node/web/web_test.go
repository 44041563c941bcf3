package web

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/wire"
)

// odd is a reporter of a node with a broken disk whose path is no UTF-8. It fails if the caller's context has ended.
type odd struct{ repairer }

func (odd) NodeStatus() *wire.NodeStatus {
	return &wire.NodeStatus{Id: 7456353999325518993, Disks: []*wire.DiskStatus{
		{Path: "/x/d\xff", Error: "broken"}, {Path: "/x/d\xfe", Error: "broken"},
	}}
}

func (odd) ClusterStatus(ctx context.Context) (*client.ClusterStatus, error) {
	return leaving(), ctx.Err()
}

func ask(s *Server, path string, ctx context.Context) *httptest.ResponseRecorder { //nolint:revive // the path reads first
	w := httptest.NewRecorder()
	s.routes().ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", path, nil))
	return w
}

// TestCanceledRequest: all viewers share the cached status, so one canceled request must not leave its error there.
func TestCanceledRequest(t *testing.T) {
	s := &Server{report: odd{}, log: slog.New(slog.DiscardHandler)}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	ask(s, "/api/status", gone)
	if w := ask(s, "/api/status", t.Context()); w.Code != 200 {
		t.Errorf("the next viewer gets %d: %s", w.Code, w.Body)
	}
}

// TestOddPaths: a disk's path may be any bytes, and a label only UTF-8; the node once ended for it.
func TestOddPaths(t *testing.T) {
	w := ask(&Server{report: odd{}}, "/metrics", t.Context())
	if w.Code != 200 || strings.Count(w.Body.String(), "eggsfs_disk_failed{") != 2 {
		t.Errorf("%d: %s", w.Code, w.Body)
	}
}

// TestIDTexts: ids are above 2^53, where JavaScript and jq round numbers, so each is there as text too.
func TestIDTexts(t *testing.T) {
	w := ask(&Server{report: odd{}}, "/api/node", t.Context())
	var got struct {
		ID   uint64 `json:"id"`
		Text string `json:"id_text"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got.ID != 7456353999325518993 || got.Text != "677a4a74f95c5c91" {
		t.Errorf("%v: %+v", err, got)
	}
}

// TestRoutes: monitors and tabs that were opened before an upgrade ask for these.
func TestRoutes(t *testing.T) {
	s := serverOf(shows{st: leaving()})
	for path, want := range map[string]string{
		"/": "<!doctype html>", "/fragment": "<header>", "/healthz": "ok\n", "/readyz": "ready\n", "/metrics": "# HELP",
		"/api/node": "{", "/api/status": "{",
	} {
		if w := ask(s, path, t.Context()); w.Code != 200 || !strings.HasPrefix(w.Body.String(), want) {
			t.Errorf("%s: %d: %.80s", path, w.Code, w.Body)
		}
	}
	for _, path := range []string{"/api/groups/257", "/api/groups/cdc", "/nothing"} {
		if w := ask(s, path, t.Context()); w.Code != 404 {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}
