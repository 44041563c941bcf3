package mounter

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/plugin"
)

// Config configures a Server.
type Config struct {
	SpillDir string // on a disk
	KeyDir   string // in memory
	CacheDir string
	CacheMax int64     // bytes that the caches of volumes without a mount may keep together
	Output   io.Writer // gets the logs of the daemons, by whole lines
	Logger   *slog.Logger
}

// Server is the mounter.
type Server struct {
	Config
	locks plugin.Locks // by daemonName

	mu      sync.Mutex
	closed  bool
	daemons map[string]*daemon // by daemonName; one that has exited stays until the next request for its path
	pruning sync.Mutex
}

// NewServer creates the directories of a mounter.
func NewServer(cfg Config) (*Server, error) {
	for _, dir := range []string{cfg.SpillDir, cfg.KeyDir, cfg.CacheDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	return &Server{Config: cfg, daemons: map[string]*daemon{}}, nil
}

// daemonName names the files of the daemon at a path. It is short, because the path of a socket is limited.
func daemonName(path string) string {
	sum := sha256.Sum256([]byte(path))
	return fmt.Sprintf("%x", sum[:12])
}

// Serve answers requests until ctx ends. It then stops all daemons, and fails if one of them has lost data.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	mux := http.NewServeMux()
	mux.Handle("POST /v1/start", handler(s.start))
	mux.Handle("POST /v1/stop", handler(s.stop))
	mux.Handle("POST /v1/ping", handler(func(context.Context, struct{}) error { return nil }))
	server := &http.Server{Handler: mux}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := s.detachOrphans(); err != nil {
		s.Logger.Warn("cannot remove the mounts of a killed mounter", "err", err)
	}
	s.pruneCaches()
	err := server.Serve(ln)
	if ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, s.stopAll())
}

// detachOrphans removes the mounts that a killed mounter has left. Their spill directories identify them.
func (s *Server) detachOrphans() error {
	table, err := mounts.Read()
	for _, m := range table {
		_, missing := os.Stat(filepath.Join(s.SpillDir, daemonName(m.Mountpoint)))
		if missing == nil && mounts.IsEggsFS(m) {
			err = errors.Join(err, mounts.Detach(m.Mountpoint))
		}
	}
	return err
}

func handler[T any](call func(context.Context, T) error) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		ctx := req.Context()
		if timeout, err := time.ParseDuration(req.Header.Get(timeoutHeader)); err == nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		var request T
		decoder := json.NewDecoder(req.Body)
		decoder.DisallowUnknownFields()
		err := decoder.Decode(&request)
		if err != nil {
			err = status.Errorf(codes.FailedPrecondition,
				"the mounter is too old for the request: drain the host, and delete the mounter's pod: %v", err)
		} else if err = call(ctx, request); err == nil {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		s, ok := status.FromError(err)
		if !ok {
			s = status.New(codes.Unavailable, err.Error())
		}
		w.WriteHeader(http.StatusConflict)
		_ = json.NewEncoder(w).Encode(refusal{uint32(s.Code()), s.Message()}) // the caller may have left
	}
}

func (s *Server) start(ctx context.Context, r Start) error {
	if !filepath.IsAbs(r.Path) {
		return status.Errorf(codes.InvalidArgument, "the path %q is not absolute", r.Path)
	}
	name := daemonName(r.Path)
	unlock, err := s.locks.Lock(ctx, name, "the start of the mount daemon")
	if err != nil {
		return err
	}
	defer unlock()
	d := s.daemon(name)
	if d != nil && d.stopping != nil {
		if err := s.awaitStop(ctx, d); err != nil && status.Code(err) != codes.DataLoss { // that is in the log
			return err
		}
	}
	switch {
	case d == nil || d.hasExited():
		if d, err = s.launch(name, r); err != nil {
			return err
		}
	case d.Settings != r.Settings:
		return status.Errorf(codes.AlreadyExists, "the volume is mounted on this host with %s, and not with %s: "+
			"end the pods that use it here, or give each PersistentVolume its own volumeHandle", d.Settings, r.Settings)
	case d.Key != r.Key: // otherwise the file may be newer, since the daemon renews it
		if err := d.writeKey(r.Key); err != nil {
			return err
		}
	}
	return d.awaitReady(ctx)
}

func (s *Server) daemon(name string) *daemon {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.daemons[name]
}

// launch starts a daemon in place of any dead mount.
func (s *Server) launch(name string, r Start) (*daemon, error) {
	if err := mounts.Abort(r.Path); err != nil {
		return nil, err
	}
	d := newDaemon(&s.Config, name, r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.New("the mounter is stopping")
	}
	if err := d.run(); err != nil {
		return nil, fmt.Errorf("start the mount daemon: %w", err)
	}
	s.daemons[name] = d
	return d, nil
}

func (s *Server) stop(ctx context.Context, r Stop) error {
	name := daemonName(r.Path)
	unlock, err := s.locks.Lock(ctx, name, "the end of the mount daemon")
	if err != nil {
		return err
	}
	defer unlock()
	if d := s.daemon(name); d != nil {
		d.beginStop()
		err = s.awaitStop(ctx, d)
		if err != nil && status.Code(err) != codes.DataLoss {
			return err
		}
	} else if err := newDaemon(&s.Config, name, Start{}).removeFiles(); err != nil { // left by a killed mounter
		return err
	}
	if err := mounts.Abort(r.Path); err != nil {
		return err
	}
	s.pruneCaches(name)
	return err
}

// awaitStop waits for a daemon that is stopping, and forgets it.
func (s *Server) awaitStop(ctx context.Context, d *daemon) error {
	select {
	case <-d.stopping:
	case <-ctx.Done():
		return status.Error(codes.Unavailable, "the mount daemon is still saving changes: is the cluster reachable?")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.daemons, d.name)
	if d.loss != nil {
		return status.Error(codes.DataLoss, d.loss.Error())
	}
	return nil
}

// stopAll ends all daemons at once. Each exits within a minute, even if the cluster is down.
func (s *Server) stopAll() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	var running []*daemon
	for _, d := range s.daemons {
		if !d.hasExited() {
			running = append(running, d)
			d.terminate()
		}
	}
	var losses []error
	for _, d := range running {
		<-d.exited
		if err := d.exitLoss(); err != nil {
			losses = append(losses, fmt.Errorf("volume %q: %w", d.Volume, err))
		}
	}
	return errors.Join(losses...)
}
