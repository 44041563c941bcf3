package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/kubernetes-csi/csi-test/v5/pkg/sanity"
	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestDriver runs its parts one after the other on one host. Each ends with nothing left.
func TestDriver(t *testing.T) {
	h := newHost(t)
	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Sanity", h.testSanity},
		{"Sharing", h.testSharing},
		{"Restarts", h.testRestarts},
		{"SubPaths", h.testSubPaths},
		{"Propagation", h.testPropagation},
		{"Outage", h.testOutage},
		{"Static", h.testStatic},
		{"WrongKeys", h.testWrongKeys},
		{"Restore", h.testRestore},
		{"RestoreWithNewKey", h.testRestoreWithNewKey},
		{"Rotation", h.testRotation},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
		h.checkNoVolumes(t)
	}
}

func (h *host) testSanity(t *testing.T) {
	cfg := sanity.NewTestConfig()
	cfg.Address, cfg.ControllerAddress = "unix://"+h.path("state/csi.sock"), "unix://"+h.path("controller.sock")
	cfg.TargetPath, cfg.StagingPath = h.path("target"), h.path("staging")
	cfg.DialOptions, cfg.IdempotentCount = h.dialOptions(), 3
	defer sanity.GinkgoTest(&cfg).Finalize()
	ginkgo.ReportAfterSuite("count", func(r ginkgo.Report) {
		passed := 0
		for _, spec := range r.SpecReports {
			if spec.State.String() == "passed" {
				passed++
			}
		}
		if passed < 50 { // it skips what the driver does not advertise
			t.Errorf("only %d checks have passed", passed)
		}
	})
	gomega.RegisterFailHandler(ginkgo.Fail)
	suite, reporter := ginkgo.GinkgoConfiguration()
	suite.RandomSeed, reporter.NoColor, reporter.SilenceSkips = 1, true, true
	ginkgo.RunSpecs(t, "csi-sanity", suite, reporter)
}

// volume is a PersistentVolume on the host.
type volume struct {
	*host
	t          *testing.T
	id         string
	attributes map[string]string
	options    []string
	secret     map[string]string // nil: that of the controller
}

func (v *volume) capability() *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{MountFlags: v.options}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER},
	}
}

// dynamic provisions a volume of 8 MiB, which is deleted when the test ends.
func (h *host) dynamic(t *testing.T, id string, options ...string) *volume {
	v := &volume{host: h, t: t, id: id, options: options}
	created, err := h.CreateVolume(t.Context(), &csi.CreateVolumeRequest{
		Name: id, CapacityRange: &csi.CapacityRange{RequiredBytes: 8 << 20},
		VolumeCapabilities: []*csi.VolumeCapability{v.capability()},
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		_, err := h.DeleteVolume(context.Background(), &csi.DeleteVolumeRequest{VolumeId: id})
		require.NoError(t, err)
	})
	v.attributes = created.Volume.VolumeContext
	return v.staged()
}

func (v *volume) staged() *volume {
	require.NoError(v.t, os.Mkdir(v.staging(), 0o750))
	v.t.Cleanup(func() {
		require.NoError(v.t, v.unstage(context.Background()))
		require.NoError(v.t, os.Remove(v.staging()))
	})
	return v
}

func (v *volume) staging() string { return v.path(v.id + ".staging") }

func (v *volume) unstage(ctx context.Context) error {
	_, err := v.NodeUnstageVolume(ctx, &csi.NodeUnstageVolumeRequest{VolumeId: v.id, StagingTargetPath: v.staging()})
	return err
}

func (v *volume) publish(target string, readOnly bool) error {
	_, err := v.NodePublishVolume(v.t.Context(), &csi.NodePublishVolumeRequest{
		VolumeId: v.id, StagingTargetPath: v.staging(), TargetPath: target, Readonly: readOnly,
		VolumeCapability: v.capability(), VolumeContext: v.attributes, Secrets: v.secret,
	})
	return err
}

func (v *volume) unpublish(target string) {
	_, err := v.NodeUnpublishVolume(context.Background(), &csi.NodeUnpublishVolumeRequest{
		VolumeId: v.id, TargetPath: target,
	})
	require.NoError(v.t, err)
}

// pod publishes the volume until the test ends, and returns the target.
func (v *volume) pod(name string, readOnly bool) string {
	v.t.Helper()
	target := v.path(v.id + "." + name)
	require.NoError(v.t, v.publish(target, readOnly))
	v.t.Cleanup(func() { v.unpublish(target) })
	return target
}

// checkStored reads a file of the volume without the mount.
func (v *volume) checkStored(name, want string) {
	v.t.Helper()
	if got, err := eggsfs.New(v.admin).ReadFile("kubernetes/" + v.id + "/" + name); string(got) != want {
		v.t.Fatalf("the cluster has %q in %s, want %q: %v", got, name, want, err)
	}
}

// daemon returns the process id of the volume's eggsfuse.
func (v *volume) daemon() int {
	v.t.Helper()
	clients, _, err := peers.List(v.t.Context(), v.admin)
	require.NoError(v.t, err)
	for _, c := range clients {
		_, ended := os.Readlink(fmt.Sprint("/proc/", c.PID, "/exe")) // it fails for a zombie too
		if c.MountPoint == v.staging() && ended == nil {
			return c.PID
		}
	}
	v.t.Fatalf("no client of %v has mounted %s", clients, v.staging())
	return 0
}

func write(dir, name, text string) error {
	return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755)
}

func refused(t *testing.T, err error, code codes.Code, text string) {
	t.Helper()
	if status.Code(err) != code || !strings.Contains(status.Convert(err).Message(), text) {
		t.Fatalf("got %v, want %s with %q", err, code, text)
	}
}

func failsWith(t *testing.T, err error, want syscall.Errno) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

// testSharing: pods share one daemon, each with its own restrictions. The size of the claim is enforced and reported.
func (h *host) testSharing(t *testing.T) {
	v := h.dynamic(t, "shared", "cache_size=1MiB")
	reader, writer := v.pod("reader", true), v.pod("writer", false)
	require.NoError(t, write(writer, "f", "before"))
	failsWith(t, write(reader, "g", ""), syscall.EROFS)
	refused(t, v.publish(writer, true), codes.Unavailable, "without the option ro")

	large := strings.Repeat("x", 9<<20)
	failsWith(t, write(writer, "large", large), syscall.EDQUOT)
	_, err := h.ControllerExpandVolume(t.Context(), &csi.ControllerExpandVolumeRequest{
		VolumeId: v.id, CapacityRange: &csi.CapacityRange{RequiredBytes: 32 << 20},
	})
	require.NoError(t, err)
	wait.NoError(t, "the larger quota", func() error { return write(writer, "large", large) })
	wait.Until(t, "the usage", func() bool {
		stats, err := h.NodeGetVolumeStats(t.Context(), &csi.NodeGetVolumeStatsRequest{VolumeId: v.id, VolumePath: reader})
		require.NoError(t, err)
		bytes := stats.Usage[0]
		return bytes.Total == 32<<20 && bytes.Used>>20 == 9 && bytes.Available>>20 >= 22
	})

	v.options = []string{"write_behind"}
	refused(t, v.publish(h.path("third"), false), codes.AlreadyExists, "options=cache_size=1MiB")
	refused(t, v.publish(writer, false), codes.Unavailable, "options=write_behind")
	v.unpublish(reader)
	require.NoError(t, write(writer, "f", "after"))
	v.unpublish(writer)
	require.NoError(t, v.unstage(t.Context()))
	v.checkStored("f", "after")
	if caches, err := os.ReadDir(h.path("state/cache")); err != nil || len(caches) != 0 {
		t.Errorf("caches beyond --cache-max: %v, %v", caches, err)
	}
}

// testRestarts: a file stays open while the node service is replaced. After the end of the daemon or of the mounter a
// pod gets errors, never the local disk, until the next publication repairs its mount.
func (h *host) testRestarts(t *testing.T) {
	v := h.dynamic(t, "restarts")
	pod, other := v.pod("a", false), v.pod("b", true)
	f, err := os.Create(filepath.Join(pod, "open"))
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteString("before ")
	require.NoError(t, err)
	_ = h.node.stop(syscall.SIGKILL)
	h.node.start(t)
	h.awaitReady(t)
	require.NoError(t, v.publish(pod, false))
	_, err = f.WriteString("after")
	require.NoError(t, errors.Join(err, f.Close()))
	v.checkStored("open", "before after")

	for name, end := range map[string]func(){
		"killed":     func() { require.NoError(t, syscall.Kill(v.daemon(), syscall.SIGKILL)) },
		"terminated": func() { require.NoError(t, syscall.Kill(v.daemon(), syscall.SIGTERM)) },
		"mounter": func() {
			require.NoError(t, h.mounter.stop(syscall.SIGTERM))
			refused(t, v.publish(pod, false), codes.Unavailable, "the mounter of this host does not respond")
			h.mounter.start(t)
			h.awaitReady(t)
		},
		"both": func() {
			require.NoError(t, h.mounter.Process.Signal(syscall.SIGSTOP))
			require.NoError(t, syscall.Kill(v.daemon(), syscall.SIGKILL))
			_ = h.mounter.stop(syscall.SIGKILL)
			h.mounter.start(t)
			h.awaitReady(t)
		},
	} {
		end()
		wait.Until(t, "the end of the mount", func() bool { return unix.Statfs(pod, new(unix.Statfs_t)) == unix.ENOTCONN })
		failsWith(t, write(pod, name, name), syscall.ENOTCONN)
		wait.NoError(t, "a staging path that a restarted kubelet accepts", func() error {
			return unix.Statfs(v.staging(), new(unix.Statfs_t))
		})
		wait.NoError(t, "the repair", func() error { return errors.Join(v.publish(pod, false), write(pod, name, name)) })
		v.checkStored(name, name)
		failsWith(t, write(other, name, ""), syscall.ENOTCONN) // the new mount has not propagated, without its flags
		require.NoError(t, v.publish(other, true))
		failsWith(t, write(other, name, ""), syscall.EROFS)
	}

	require.NoError(t, mounts.Detach(other))
	require.NoError(t, write(other, "local", ""))
	refused(t, v.publish(other, true), codes.Unavailable, `files on the local disk, such as "local"`)
	require.NoError(t, os.Remove(filepath.Join(other, "local")))
}

// testOutage: while the cluster is stalled, pods come and go, and the daemon stays until its changes are saved.
func (h *host) testOutage(t *testing.T) {
	v := h.dynamic(t, "outage", "write_behind")
	pod := v.pod("a", false)
	require.NoError(t, write(pod, "f", "pending"))
	require.NoError(t, h.cluster.Process.Signal(syscall.SIGSTOP))
	defer h.cluster.Process.Signal(syscall.SIGCONT)
	require.NoError(t, v.publish(pod, false))
	v.unpublish(v.pod("b", false))
	v.unpublish(pod)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	first := v.unstage(ctx) // it succeeds if the file was saved before the stall
	require.NoError(t, h.cluster.Process.Signal(syscall.SIGCONT))
	if code := status.Code(first); code != codes.OK && code != codes.Unavailable && code != codes.DeadlineExceeded {
		t.Errorf("during the stall: %v", first)
	}
	require.NoError(t, v.unstage(t.Context()))
	v.checkStored("f", "pending")
}

func (h *host) key(t *testing.T, role, name string) map[string]string {
	file := filepath.Join(t.TempDir(), name)
	_, err := h.admin.MakeKey(t.Context(), role, name, file)
	require.NoError(t, err)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return map[string]string{plugin.KeyField: string(text)}
}

// testStatic mounts an existing directory, and a snapshot of it.
func (h *host) testStatic(t *testing.T) {
	fsys := eggsfs.New(h.admin)
	require.NoError(t, fsys.MkdirAll("sets/-a, b", 0o777))
	require.NoError(t, fsys.WriteFile("sets/-a, b/f", []byte("old"), 0o666))
	_, err := fsys.MakeSnapshot("sets", "v1", client.SnapshotOptions{})
	require.NoError(t, err)
	defer func() { require.NoError(t, fsys.RemoveSnapshot("sets", "v1")) }()
	require.NoError(t, fsys.WriteFile("sets/-a, b/f", []byte("new"), 0o666))
	reader := h.key(t, "reader", "reader")
	for want, attributes := range map[string]map[string]string{
		"new": {"path": "sets/-a, b"}, "old": {"path": "/sets/-a, b/", "snapshot": "v1"},
	} {
		v := (&volume{host: h, t: t, id: want, attributes: attributes, secret: reader}).staged()
		pod := v.pod("a", false)
		if got, err := os.ReadFile(filepath.Join(pod, "f")); string(got) != want {
			t.Errorf("%v: read %q: %v", attributes, got, err)
		}
		failsWith(t, write(pod, "f", ""), syscall.EROFS)
		v.attributes = nil // another PersistentVolume with the same handle
		refused(t, v.publish(h.path("b"), false), codes.AlreadyExists, "its own volumeHandle")
	}
	readOnly := (&volume{host: h, t: t, id: "ro", options: []string{"ro"}, secret: h.key(t, "client", "ro")}).staged()
	pod := readOnly.pod("a", false)
	require.NoError(t, unix.Mount("", pod, "", unix.MS_BIND|unix.MS_REMOUNT, "")) // as runc does since 1.2
	failsWith(t, write(pod, "f", ""), syscall.EROFS)

	v := (&volume{host: h, t: t, id: "bad", secret: reader}).staged()
	for name, value := range map[string]string{"subdir": "x", "path": "a/../..", "snapshot": "1h"} {
		v.attributes = map[string]string{name: value}
		refused(t, v.publish(h.path("b"), false), codes.InvalidArgument, name)
	}
	v.attributes = map[string]string{"path": "/missing"}
	refused(t, v.publish(h.path("b"), false), codes.Unavailable, "does not exist")
}

// testWrongKeys: a StorageClass that names the wrong Secret gives no pod another volume, or the whole cluster.
func (h *host) testWrongKeys(t *testing.T) {
	v, other := h.dynamic(t, "mine"), h.dynamic(t, "other")
	clusterKey, err := os.ReadFile(h.keyFile)
	require.NoError(t, err)
	for key, text := range map[string]string{
		h.api.Key(other.id): "not confined to this volume", h.key(t, "client", "all")[plugin.KeyField]: "not confined",
		string(clusterKey): "the cluster key", h.api.Key(v.id)[:200]: "not a key file", "": "is empty",
		strings.ReplaceAll(h.api.Key(v.id), "\n", " "):             "neither joined nor wrapped",
		base64.StdEncoding.EncodeToString([]byte(h.api.Key(v.id))): "base64 twice",
	} {
		v.secret = map[string]string{plugin.KeyField: key}
		refused(t, v.publish(h.path("pod"), false), codes.InvalidArgument, text)
	}
	v.secret = map[string]string{"mine.key": h.api.Key(v.id)}
	refused(t, v.publish(h.path("pod"), false), codes.InvalidArgument, `has no field "key", only ["mine.key"]`)
}

// testRotation: the keys of volumes that are not mounted survive a rotation of the cluster key, also one that the
// controller has missed.
func (h *host) testRotation(t *testing.T) {
	v := h.dynamic(t, "rotation")
	rotate := func(finish bool) {
		_, err := keys.Rotate(t.Context(), h.admin, finish)
		require.NoError(t, err)
	}
	startController := func() { // it looks at the keys at once, and then every minute
		old := h.api.Key(v.id)
		h.controller.start(t)
		wait.Until(t, "another key", func() bool { key := h.api.Key(v.id); return key != old && key != "" })
	}
	keyID := func() string {
		return strings.Fields(h.api.Key(v.id)[strings.Index(h.api.Key(v.id), "eggsfs-client-1"):])[1]
	}
	id := keyID()
	require.NoError(t, h.controller.stop(syscall.SIGTERM))
	rotate(false)
	startController()
	rotate(true)
	pod := v.pod("a", false)
	if require.NoError(t, write(pod, "f", "renewed")); keyID() != id {
		t.Error("the key was replaced instead of renewed")
	}
	v.unpublish(pod)
	require.NoError(t, v.unstage(t.Context()))

	require.NoError(t, h.controller.stop(syscall.SIGTERM))
	rotate(false)
	rotate(true)
	startController()
	require.NoError(t, write(v.pod("b", false), "f", "replaced"))
	v.checkStored("f", "replaced")
}
