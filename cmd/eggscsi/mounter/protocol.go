// Package mounter runs the mount daemons of one host, one for each volume in use. It is a process of its own, so that
// the node service can be replaced while files are open.
//
// # Protocol
//
// The node service sends JSON by HTTP over a Unix socket that only root can open:
//
//	POST /v1/start   a Start; succeeds when the daemon serves its mount, at once if it already does
//	POST /v1/stop    a Stop; succeeds when the daemon has saved everything and exited, or if there is none
//	POST /v1/ping    an empty object
//
// Success is status 204. Any other response has a refusal as its body, with a gRPC code.
//
// A mounter is replaced only when its host is drained, so it may be many releases older than the node service. Fields
// never change their meaning. A mounter refuses a field that it does not know, so send a new one only if it is needed.
package mounter

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Start asks for a daemon at a path.
type Start struct {
	Path    string `json:"path"`    // the mount point, which identifies the daemon
	Volume  string `json:"volume"`  // for the log
	Program string `json:"program"` // the path of eggsfuse
	Source  string `json:"source"`  // ADDR[,ADDR…][/SUBDIR]
	// Flags are those of eggsfuse. The mounter adds the paths of the key, of the buffers and of the cache.
	Flags []string `json:"flags,omitempty"`
	Cache bool     `json:"cache,omitempty"`
	Key   string   `json:"key"` // the content of the key file; a new one is passed to a running daemon
	// Settings describes what the mount shows and how. A running daemon with other settings is not shared. Program and
	// addresses are not part of them, since an upgrade changes those.
	Settings string `json:"settings"`
}

// Stop asks for the end of the daemon at a path.
type Stop struct {
	Path string `json:"path"`
}

type refusal struct {
	Code    uint32 `json:"code"`
	Message string `json:"message"`
}

// timeoutHeader says how long the caller waits, as a Go duration.
const timeoutHeader = "Timeout"

// Socket returns the path of the mounter's socket in the state directory.
func Socket(stateDir string) string { return filepath.Join(stateDir, "mounter.sock") }

// Client calls the mounter. Its errors have a gRPC code.
type Client struct{ http http.Client }

// NewClient returns a Client of the mounter that has a state directory. The mounter need not be running.
func NewClient(stateDir string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", Socket(stateDir))
	}
	return &Client{http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}}
}

// Start fails with ALREADY_EXISTS if the daemon at the path has other settings.
func (c *Client) Start(ctx context.Context, r Start) error { return c.call(ctx, "start", r) }

// Stop fails with DATA_LOSS, once, if the daemon has ended without saving everything.
func (c *Client) Stop(ctx context.Context, r Stop) error { return c.call(ctx, "stop", r) }

// Ping succeeds if the mounter is running.
func (c *Client) Ping(ctx context.Context) error { return c.call(ctx, "ping", struct{}{}) }

func (c *Client) call(ctx context.Context, verb string, request any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://mounter/v1/"+verb, bytes.NewReader(body))
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	if deadline, ok := ctx.Deadline(); ok {
		req.Header.Set(timeoutHeader, (time.Until(deadline) * 19 / 20).String()) // the rest is for the response
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return status.Errorf(codes.Unavailable, "the mounter of this host does not respond: %v", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNoContent {
		return nil
	}
	var r refusal
	if err := json.NewDecoder(resp.Body).Decode(&r); err != nil || r.Code == 0 {
		return status.Errorf(codes.Unavailable, "the mounter of this host responded %s to %s", resp.Status, verb)
	}
	return status.Error(codes.Code(r.Code), r.Message)
}
