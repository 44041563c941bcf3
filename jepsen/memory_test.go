package jepsen

import (
	"os"
	"syscall"
	"testing"

	"eggsfs/internal/testing/require"
)

// inMemory keeps the clusters that a test starts in a tmpfs. Syncs then cost nothing and never wait for other tests'
// writes. A killed process loses the same there as on a disk; losses of power are the fault harness's subject.
func inMemory(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("mounts need root here")
	}
	dir := t.TempDir()
	require.NoError(t, syscall.Mount("none", dir, "tmpfs", 0, "size=8g")) // mostly unused: nodes reserve 1 GiB
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	t.Setenv("TMPDIR", dir)
}
