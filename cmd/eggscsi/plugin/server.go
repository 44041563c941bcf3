// Package plugin has what the controller service and the node service share: the gRPC server, the identity service,
// the locks of volumes, and the rules for access modes and mount options.
package plugin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// Name is the driver's name in a StorageClass, a PersistentVolume and the CSIDriver object.
const Name = "eggsfs.csi"

// KeyField is the field of a Secret that holds the content of a key file.
const KeyField = "key"

// VolumeAttribute is the attribute of a dynamic volume that holds the inode id of its root. The node service accepts
// only a key that is confined to it.
const VolumeAttribute = "volume"

// replyMargin is how long before its deadline a call gives up at most, so that the caller gets the reason instead of a
// bare timeout.
const replyMargin = time.Second

// Listen creates a Unix socket that only this user can open. It replaces the socket of an earlier process.
func Listen(socket string) (net.Listener, error) {
	if info, err := os.Lstat(socket); err == nil && info.Mode().Type() != fs.ModeSocket {
		return nil, fmt.Errorf("listen on %s: it exists and is not a socket", socket)
	}
	if conn, err := net.Dial("unix", socket); err == nil {
		conn.Close()
		return nil, fmt.Errorf("listen on %s: another process is serving it", socket)
	}
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	ln, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(socket, 0o600); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return ln, nil
}

// NewServer returns a server that logs failed calls. It never logs a request, which may contain a key.
func NewServer(log *slog.Logger, options ...grpc.ServerOption) *grpc.Server {
	intercept := func(ctx context.Context, req any, info *grpc.UnaryServerInfo, call grpc.UnaryHandler) (any, error) {
		if deadline, ok := ctx.Deadline(); ok {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, deadline.Add(-min(replyMargin, time.Until(deadline)/10)))
			defer cancel()
		}
		reply, err := call(ctx, req)
		if err != nil {
			s := status.Convert(err)
			log.Warn("call failed", "call", path.Base(info.FullMethod), "code", s.Code().String(), "err", s.Message())
		}
		return reply, err
	}
	return grpc.NewServer(append(options, grpc.ChainUnaryInterceptor(intercept))...)
}

// Serve runs a server until ctx ends, and then cancels its calls. Their callers repeat them.
func Serve(ctx context.Context, server *grpc.Server, ln net.Listener) error {
	defer context.AfterFunc(ctx, server.Stop)()
	if err := server.Serve(ln); ctx.Err() == nil {
		return fmt.Errorf("serve %s: %w", ln.Addr(), err)
	}
	return nil
}

// Failure names the operation and its object in the error of a call, and keeps the code.
func Failure(op, object string, err error) error {
	if err == nil {
		return nil
	}
	s := status.Convert(err)
	return status.Errorf(s.Code(), "%s %q: %s", op, object, s.Message())
}
