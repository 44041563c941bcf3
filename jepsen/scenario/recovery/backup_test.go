package recovery

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
)

// TestBackup: all three nodes lose their metadata, which is restored from a backup. Every file is read back, byte
// by byte, from the blocks on the disks. Then two nodes start with the old metadata. They must remain a separate
// cluster.
func TestBackup(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 3, "--block-services", "4")
	src, safe := t.TempDir(), filepath.Join(t.TempDir(), "eggs.backup")
	m, err := c.Mount()
	require.NoError(t, err)
	mnt := m.Dir
	scenario.Sh(t, `mkdir -p %[1]s/a/b; for i in $(seq 30); do head -c $((i * i * 900)) /dev/urandom >%[1]s/a/b/$i; done
		cp -a %[1]s/. %[2]s/`, src, mnt)
	scenario.Run(t, c, "backup", safe)
	if out := scenario.Run(t, c, "restore", "--check", safe); !strings.Contains(out, "is whole") {
		t.Errorf("the backup: %s", out)
	}
	scenario.Sh(t, "head -c 50000 /dev/urandom >%s/late", mnt)
	m.Close()
	old := make([]string, 3)
	for i, n := range c.Nodes() {
		require.NoError(t, n.Stop())
		old[i] = n.Data + ".old"
		scenario.Sh(t, "mkdir %[2]s && cd %[1]s && mv node.json raft.log raft.log.journal state %[2]s/", n.Data, old[i])
	}
	first := c.Node(0)
	scenario.Run(t, c, "restore", safe, "--data", first.Data, "--", "--listen", first.Addr, "--http", first.HTTP,
		"--key-file", c.Key(), "--block-services", "4")
	require.NoError(t, c.Start(t.Context()))
	scenario.Sh(t, "diff -r %s/a %s/a", src, scenario.Mount(t, c))
	if out := scenario.Run(t, c, "fsck", "--metadata"); !strings.HasPrefix(out, "clean: ") {
		t.Errorf("after the restore: %s", out)
	}

	for _, data := range old[1:] {
		back, err := c.Add()
		require.NoError(t, err)
		require.NoError(t, os.Rename(data, back.Data))
		require.NoError(t, back.Start())
	}
	wait.Until(t, "a client refuses the addresses of both clusters", func() bool {
		_, err := c.Eggs(t.Context(), "ls", "/")
		return err != nil && strings.Contains(err.Error(), "two clusters")
	})
	for _, back := range c.Nodes()[3:] {
		back.Kill()
		back.SetRemoved()
	}
	mnt = scenario.Mount(t, c)
	scenario.Sh(t, "diff -r %s/a %s/a", src, mnt)
	// The file that was written after the backup has left orphaned blocks.
	if out, err := c.Eggs(t.Context(), "fsck", "--repair"); !strings.Contains(string(out), "repaired, none left") {
		t.Errorf("fsck --repair after the restore: %s: %v", out, err)
	}
	scenario.NothingIsLeft(t, c, mnt)
}
