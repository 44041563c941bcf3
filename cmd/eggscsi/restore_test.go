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

// After a restore, a new pod got the daemon of the old cluster and hung, and the controller stayed ready and useless.
func (h *host) testRestore(t *testing.T) {
	command := func(program string, args ...string) {
		t.Helper()
		if out, err := exec.Command(filepath.Join(h.bin, program), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s %q: %v\n%s", program, args, err, out)
		}
	}
	used, abandoned := h.dynamic(t, "restored"), h.dynamic(t, "abandoned")
	old := used.pod("old", false)
	abandoned.unpublish(abandoned.pod("old", false))
	require.NoError(t, os.WriteFile(old+"/file", []byte("saved"), 0o644))
	command("eggs", "--cluster", h.addr, "--key-file", h.keyFile, "backup", h.path("backup"))
	require.NoError(t, os.WriteFile(old+"/file", []byte("later"), 0o644))

	require.NoError(t, h.cluster.stop(syscall.SIGTERM))
	command("eggsnode", "--data", h.path("data"), "--set-aside", "old")
	command("eggsnode", "--data", h.path("data"), "--listen", h.addr, "--restore", h.path("backup"))
	h.cluster.start(t)
	h.admin.Close()
	wait.NoError(t, "the restored cluster", func() (err error) {
		h.admin, err = client.Open(t.Context(), client.Config{Addrs: []string{h.addr}, KeyFile: h.keyFile})
		return err
	})

	require.NoError(t, abandoned.unstage(t.Context()))
	fresh := used.pod("new", false)
	require.NoError(t, used.publish(old, false))
	for _, pod := range []string{fresh, old} {
		if got, err := os.ReadFile(pod + "/file"); string(got) != "saved" {
			t.Errorf("%s has %q: %v", pod, got, err)
		}
	}
	if err := h.controller.Wait(); err == nil || !strings.Contains(h.log.String(), "eggscsi: cluster ") {
		t.Errorf("the controller has exited without the reason: %v", err)
	}
	h.controller.start(t)
	h.awaitReady(t)
}
