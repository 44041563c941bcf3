package web

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"eggsfs/internal/testing/require"
)

// boundTo is a listener that reports another address than its own.
type boundTo struct {
	net.Listener
	ip string
}

func (b boundTo) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(b.ip), Port: 5000} }

// TestHostOnLoopback: a web site could point its name at 127.0.0.1, and read the page through the operator's browser.
// Tunnels change the port, probes of HTTP/1.0 send no host, and on other addresses scrapers use any name.
func TestHostOnLoopback(t *testing.T) {
	for ip, loopback := range map[string]bool{"127.0.0.1": true, "::1": true, "0.0.0.0": false, "10.0.0.1": false} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		s := Listen(boundTo{ln, ip}, slog.New(slog.DiscardHandler))
		defer s.Close()
		s.Open(shows{st: leaving()})
		for host, local := range map[string]bool{
			"localhost": true, "LocalHost:8080": true, "127.0.0.1:5000": true, "10.0.0.1": true, "[::1]:1": true,
			"[::1]": true, "": true,
			"site.example": false, "site.example:5000": false, "localhost.site.example": false,
			"127.0.0.1.site.example:5000": false, ":5000": false,
		} {
			want := http.StatusOK
			if loopback && !local {
				want = http.StatusForbidden
			}
			for _, path := range []string{"/", "/api/status", "/metrics", "/healthz", "/readyz"} {
				w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
				r.Host = host
				s.http.Handler.ServeHTTP(w, r)
				if w.Code != want {
					t.Errorf("on %s, %s of the host %q answers %d, want %d", ip, path, host, w.Code, want)
				}
			}
		}
	}
}
