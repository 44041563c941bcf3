package mounter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/internal/durable"
)

// outputLimit is how long the output of a daemon is read after its exit. A child may have inherited the pipe.
const outputLimit = time.Second

// daemon is one run of eggsfuse. The lock of its name guards Key and stopping.
type daemon struct {
	Start
	cfg  *Config
	name string

	process    *os.Process
	output     *daemonLog
	ready      chan struct{} // closed when it serves the mount
	terminated atomic.Bool
	exited     chan struct{} // closed when exitErr is set, and its mount and files are removed
	exitErr    error
	stopping   chan struct{} // nil before beginStop; closed when loss is set
	loss       error
}

func newDaemon(cfg *Config, name string, r Start) *daemon {
	return &daemon{
		Start: r, cfg: cfg, name: name, output: &daemonLog{out: cfg.Output, volume: r.Volume},
		ready: make(chan struct{}), exited: make(chan struct{}),
	}
}

func (d *daemon) keyFile() string      { return filepath.Join(d.cfg.KeyDir, d.name+".key") }
func (d *daemon) notifySocket() string { return filepath.Join(d.cfg.KeyDir, d.name+".sock") }
func (d *daemon) spillDir() string     { return filepath.Join(d.cfg.SpillDir, d.name) }

// writeKey replaces the key file atomically. A running daemon reads it for its next connection.
func (d *daemon) writeKey(key string) error {
	if err := durable.ReplaceOwn(d.keyFile(), []byte(key)); err != nil {
		return err
	}
	d.Key = key
	return nil
}

func (d *daemon) removeFiles() error {
	err := os.RemoveAll(d.spillDir())
	for _, file := range []string{d.keyFile(), d.notifySocket()} {
		if e := os.Remove(file); !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// run starts the process.
func (d *daemon) run() error {
	if err := errors.Join(d.removeFiles(), d.writeKey(d.Key), os.Mkdir(d.spillDir(), 0o700)); err != nil {
		return errors.Join(err, d.removeFiles())
	}
	notify, err := net.ListenPacket("unixgram", d.notifySocket())
	if err != nil {
		return errors.Join(err, d.removeFiles())
	}
	cmd := d.command()
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the kernel sends the parent-death signal when this thread ends
		err := cmd.Start()
		if err != nil {
			started <- errors.Join(err, notify.Close(), d.removeFiles())
			return
		}
		d.process = cmd.Process
		started <- nil
		go d.awaitNotification(notify)
		d.reap(cmd.Wait(), notify)
	}()
	return <-started
}

func (d *daemon) command() *exec.Cmd {
	args := append([]string{"--foreground", "--key-file", d.keyFile(), "--spill-dir", d.spillDir()}, d.Flags...)
	if d.Cache {
		args = append(args, "--cache-dir", filepath.Join(d.cfg.CacheDir, d.name))
	}
	cmd := exec.Command(d.Program, append(args, "--", d.Source, d.Path)...)
	cmd.Args[0] = "eggsfuse"
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+d.notifySocket())
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = "/", d.output, outputLimit
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	return cmd
}

// awaitNotification reads the socket of sd_notify(3) until the daemon is ready or has exited.
func (d *daemon) awaitNotification(notify net.PacketConn) {
	message := make([]byte, 256)
	for {
		n, _, err := notify.ReadFrom(message)
		if err != nil {
			return
		}
		if bytes.Contains(message[:n], []byte("READY=1")) {
			close(d.ready)
			return
		}
	}
}

func (d *daemon) reap(exit error, notify net.PacketConn) {
	if !errors.Is(exit, exec.ErrWaitDelay) {
		d.exitErr = exit
	}
	// A kubelet that starts while a staging path has a dead mount fails at that path, and never calls the driver.
	if err := errors.Join(mounts.Detach(d.Path), notify.Close(), d.removeFiles()); err != nil {
		d.cfg.Logger.Warn("cannot clean up after a mount daemon", "volume", d.Volume, "err", err)
	}
	if err := d.exitLoss(); err != nil {
		d.cfg.Logger.Error("data may be lost", "volume", d.Volume, "err", err)
	} else if isClosed(d.ready) && !d.terminated.Load() {
		d.cfg.Logger.Warn("the mount daemon has exited without a request", "volume", d.Volume)
	}
	close(d.exited)
}

// exitLoss returns an error if a daemon that has served its mount has not exited cleanly.
func (d *daemon) exitLoss() error {
	if d.exitErr == nil || !isClosed(d.ready) {
		return nil
	}
	return fmt.Errorf("the mount daemon has ended without saving all files: %w; see the mounter's log", d.exitErr)
}

func (d *daemon) hasExited() bool { return isClosed(d.exited) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (d *daemon) awaitReady(ctx context.Context) error {
	select {
	case <-d.ready:
	case <-d.exited:
	case <-ctx.Done():
		return status.Errorf(codes.Unavailable, "the mount daemon is still waiting for the cluster at %s", d.Source)
	}
	if d.hasExited() {
		return status.Errorf(codes.Unavailable, "the mount daemon has failed (%v): %s", d.exitErr, d.output.tail())
	}
	return nil
}

// beginStop flushes the daemon's pending changes and then ends it, in the background. The flush waits through an outage
// of the cluster, whereas a signal alone would give up after a minute.
func (d *daemon) beginStop() {
	if d.stopping != nil {
		return
	}
	d.stopping = make(chan struct{})
	go func() {
		defer close(d.stopping)
		var flush error
		if isClosed(d.ready) && !d.hasExited() {
			flush = d.flush()
		}
		d.terminate()
		<-d.exited
		if d.loss = d.exitLoss(); d.loss == nil && flush != nil {
			d.loss = fmt.Errorf("the mount has lost changes: %w; see the mounter's log", flush)
			d.cfg.Logger.Error("data is lost", "volume", d.Volume, "err", flush)
		}
	}()
}

// flush returns only the error with which a mount reports a loss. If the root cannot even be opened, as after the key
// was revoked, the daemon's exit code reports what is lost.
func (d *daemon) flush() error {
	root, err := os.Open(d.Path)
	if err != nil {
		return nil
	}
	defer root.Close()
	if err := root.Sync(); errors.Is(err, syscall.EIO) {
		return err
	}
	return nil
}

func (d *daemon) terminate() {
	d.terminated.Store(true)
	_ = d.process.Signal(syscall.SIGTERM) // it may have exited
}
