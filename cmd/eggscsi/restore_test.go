package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

func (h *host) command(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(filepath.Join(h.bin, program), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}

// restore replaces the cluster by one from a backup. meanwhile runs after the backup, and stopped before the restore.
func (h *host) restore(t *testing.T, meanwhile, stopped func()) {
	backup, data := filepath.Join(t.TempDir(), "backup"), h.path("data")
	h.command(t, "eggs", "--cluster", h.addr, "--key-file", h.keyFile, "backup", backup)
	meanwhile()
	require.NoError(t, h.cluster.stop(syscall.SIGTERM))
	h.admin.Close()
	stopped()
	h.command(t, "eggsnode", "--data", data, "--set-aside", filepath.Base(t.Name()))
	h.command(t, "eggsnode", "--data", data, "--listen", h.addr, "--restore", backup)
	h.cluster.start(t)
	wait.NoError(t, "the restored cluster", func() (err error) {
		h.admin, err = client.Open(t.Context(), client.Config{Addrs: []string{h.addr}, KeyFile: h.keyFile})
		return err
	})
}

// restartFailedController waits until the controller exits with a message, and starts it again.
func (h *host) restartFailedController(t *testing.T, message string) {
	t.Helper()
	wait.Until(t, "the controller's error", func() bool { return strings.Contains(h.log.String(), "eggscsi: "+message) })
	if h.controller.Wait() == nil {
		t.Error("the controller has exited with 0")
	}
	h.controller.start(t)
	h.awaitReady(t)
}

// checkRestored checks that a new pod and an old one read the file of the backup.
func (v *volume) checkRestored(old string) {
	v.t.Helper()
	fresh := v.pod("new", false)
	require.NoError(v.t, v.publish(old, false))
	for _, pod := range []string{fresh, old} {
		if got, err := os.ReadFile(pod + "/file"); string(got) != "saved" {
			v.t.Errorf("%s has %q: %v", pod, got, err)
		}
	}
}

// After a restore, a new pod got the daemon of the old cluster and hung, and the controller stayed ready and useless.
func (h *host) testRestore(t *testing.T) {
	used, abandoned := h.dynamic(t, "restored"), h.dynamic(t, "abandoned")
	old := used.pod("old", false)
	abandoned.unpublish(abandoned.pod("old", false))
	require.NoError(t, write(old, "file", "saved"))
	h.restore(t, func() { require.NoError(t, write(old, "file", "later")) }, func() {})

	require.NoError(t, abandoned.unstage(t.Context()))
	used.checkRestored(old)
	h.restartFailedController(t, "cluster ")
}

// After a restore with a new cluster key, the controller stayed ready with the old one.
func (h *host) testRestoreWithNewKey(t *testing.T) {
	used, abandoned := h.dynamic(t, "rekeyed"), h.dynamic(t, "left")
	old, oldKey := used.pod("old", false), h.api.Key(used.id)
	abandoned.unpublish(abandoned.pod("old", false))
	require.NoError(t, write(old, "file", "saved"))

	// Until its next start, the controller reads a copy of the cluster key, as from a Secret that nobody updates.
	require.NoError(t, os.Link(h.keyFile, h.path("old.key")))
	require.NoError(t, h.controller.stop(syscall.SIGTERM))
	h.controller.start(t, "--key-file", h.path("old.key"))
	h.awaitReady(t)
	h.restore(t, func() { require.NoError(t, write(old, "file", "later")) }, func() {
		require.NoError(t, os.Remove(h.keyFile))
		h.command(t, "eggs", "key", "new", h.keyFile)
	})

	require.NoError(t, abandoned.unstage(t.Context()))
	h.restartFailedController(t, "no node accepts the key")
	wait.Until(t, "another key", func() bool { key := h.api.Key(used.id); return key != oldKey && key != "" })
	used.checkRestored(old)
}
