package main

import (
	"bytes"
	"context"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"eggsfs/client"
	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/cmd/eggscsi/secrets/secretstest"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// host runs the real programs of one Kubernetes host and of a cluster of one node. The test takes the part of the
// kubelet and of the sidecars.
type host struct {
	csi.ControllerClient
	csi.NodeClient

	bin, dir, addr, keyFile            string
	api                                *secretstest.Server
	admin                              *client.Client
	cluster, controller, node, mounter *process
	log                                lockedBuffer // of the driver's programs
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// process is a program that can be stopped and started again.
type process struct {
	*exec.Cmd
	command func() *exec.Cmd
}

func (p *process) start(t *testing.T, extraArgs ...string) {
	t.Helper()
	p.Cmd = p.command()
	p.Args = append(p.Args, extraArgs...)
	p.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the signal comes when this thread ends, and mounts.OnOwnThread ends threads
		started <- p.Start()
		select {}
	}()
	require.NoError(t, <-started)
}

// stop sends a signal, and returns the result of the process.
func (p *process) stop(sig syscall.Signal) error {
	_ = p.Process.Signal(sig) // it may have ended
	return p.Wait()
}

func newHost(t *testing.T) *host {
	needs.Mount(t)
	bin, release, err := programs.Build("..", ".")
	require.NoError(t, err)
	t.Cleanup(release)
	addr, release, err := ports.Reserve()
	require.NoError(t, err)
	t.Cleanup(release)
	h := &host{bin: bin, dir: t.TempDir(), addr: addr, api: secretstest.New(t)}
	h.keyFile = h.path("data/cluster.key")
	t.Cleanup(func() { h.checkEnd(t) })
	require.NoError(t, os.Mkdir(h.path("registry"), 0o700))

	var nodeLog lockedBuffer
	h.cluster = h.run(t, &nodeLog, "eggsnode", "--data", h.path("data"), "--listen", addr, "--http", "off")
	wait.NoError(t, "the cluster", func() (err error) {
		h.admin, err = client.Open(t.Context(), client.Config{Addrs: []string{addr}, KeyFile: h.keyFile})
		return err
	})
	t.Cleanup(func() { h.admin.Close() })
	h.mounter = h.run(t, &h.log, "eggscsi", "mounter", "--state-dir", h.path("state"), "--key-dir", h.path("keys"),
		"--cache-max", "0")
	h.node = h.run(t, &h.log, "eggscsi", "node", "--node-id", "host", "--cluster", addr, "--state-dir", h.path("state"),
		"--registration-dir", h.path("registry"), "--eggsfuse", filepath.Join(bin, "eggsfuse"))
	h.controller = h.run(t, &h.log, "eggscsi", "controller", "--socket", h.path("controller.sock"), "--cluster", addr,
		"--key-file", h.keyFile, "--service-account-dir", h.api.AccountDir)
	h.awaitReady(t)
	h.ControllerClient = csi.NewControllerClient(h.dial(t, "controller.sock"))
	h.NodeClient = csi.NewNodeClient(h.dial(t, "state/csi.sock"))
	return h
}

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

func (h *host) run(t *testing.T, log *lockedBuffer, program string, args ...string) *process {
	api, err := url.Parse(h.api.URL)
	require.NoError(t, err)
	p := &process{command: func() *exec.Cmd {
		cmd := exec.Command(filepath.Join(h.bin, program), args...)
		cmd.Env = append(os.Environ(), "KUBERNETES_SERVICE_HOST="+api.Hostname(), "KUBERNETES_SERVICE_PORT="+api.Port())
		cmd.Stdout, cmd.Stderr = log, log
		return cmd
	}}
	p.start(t)
	t.Cleanup(func() {
		if err := p.stop(syscall.SIGTERM); err != nil {
			t.Errorf("%s %s: %v\n%s", program, args[0], err, log)
		}
	})
	return p
}

func (h *host) awaitReady(t *testing.T) {
	t.Helper()
	for _, socket := range []string{"controller.sock", "state/csi.sock"} {
		wait.NoError(t, socket, func() error { return probe(t.Context(), h.path(socket), false) })
	}
}

// dialOptions add the volume's Secret to NodePublishVolume, as the kubelet does.
func (h *host) dialOptions() []grpc.DialOption {
	addSecret := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
		call grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		if r, ok := req.(*csi.NodePublishVolumeRequest); ok && len(r.Secrets) == 0 {
			r.Secrets = map[string]string{plugin.KeyField: h.api.Key(r.VolumeId)}
			defer func() { r.Secrets = nil }()
		}
		return call(ctx, method, req, reply, conn, options...)
	}
	return []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority("localhost"),
		grpc.WithUnaryInterceptor(addSecret), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)),
	}
}

func (h *host) dial(t *testing.T, socket string) *grpc.ClientConn {
	conn, err := grpc.NewClient("unix:"+h.path(socket), h.dialOptions()...)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// checkEnd runs when all programs have stopped. No mount and no key is left, and no key was logged.
func (h *host) checkEnd(t *testing.T) {
	table, err := mounts.Read()
	require.NoError(t, err)
	for _, m := range table {
		if strings.HasPrefix(m.Mountpoint, h.dir+"/") {
			t.Errorf("%s is still mounted; removing it: %v", m.Mountpoint, mounts.Abort(m.Mountpoint))
		}
	}
	if files, _ := os.ReadDir(h.path("keys")); len(files) > 0 {
		t.Errorf("the mounter has left %v", files)
	}
	if log := h.log.String(); strings.Contains(log, "eggsfs-client-1") || strings.Contains(log, "eggsfs-key-1") {
		t.Error("the log contains a key")
	}
	if t.Failed() {
		t.Log(h.log.String())
	}
}

// checkNoVolumes checks that the driver has left no volume, record, valid key, snapshot or Secret.
func (h *host) checkNoVolumes(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	dir, err := h.admin.Walk(ctx, "/kubernetes")
	require.NoError(t, err)
	entries, _, _, err := h.admin.ReadDir(ctx, dir.ID, 0, 10, false)
	require.NoError(t, err)
	snapshots, err := h.admin.NamedSnapshots(ctx)
	require.NoError(t, err)
	keys, err := keys.List(ctx, h.admin)
	require.NoError(t, err)
	for _, k := range keys {
		if k.Revoked == 0 && k.Volume != 0 {
			t.Errorf("the key %s is valid", k.Name)
		}
	}
	if len(entries)+len(snapshots)+len(h.api.Names()) > 0 {
		t.Errorf("left: entries %v, snapshots %v, Secrets %q", entries, snapshots, h.api.Names())
	}
}
