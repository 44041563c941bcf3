package node

import (
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestBackupsNeedTheirVolume: after an unmount, also across a restart, backups went into the bare mount point without a
// warning.
func TestBackupsNeedTheirVolume(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	n := startNode(t, Config{BlockServices: -1, BackupDir: dir})
	wait.Until(t, "the first backup", func() bool { return n.backupStatus().Last != 0 })
	if text := backupWarning(n); text != "" {
		t.Errorf("with a volume of their own: %s", text)
	}
	n.Close()
	require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH))

	n, err := Start(n.cfg)
	require.NoError(t, err)
	defer n.Close()
	wait.Until(t, "the next attempt", func() bool { return n.backupStatus().Last != 0 || n.backupStatus().Error != "" })
	if st := n.backupStatus(); !strings.Contains(st.Error, dir+" is not mounted") {
		t.Errorf("without their volume: %v", st)
	}
}

// TestBackupsBesideTheDataFolder: backups that would be lost with the data folder were made without a warning.
func TestBackupsBesideTheDataFolder(t *testing.T) {
	n := startNode(t, Config{BlockServices: -1, BackupDir: t.TempDir()})
	wait.Until(t, "the first backup", func() bool { return n.backupStatus().Last != 0 })
	if text := backupWarning(n); !strings.Contains(text, "same file system as the data directory") {
		t.Errorf("the warning is %q", text)
	}
}

func backupWarning(n *Node) string {
	for _, e := range n.events.all() {
		if e.Level == "warn" && strings.Contains(e.Text, "backups") {
			return e.Text
		}
	}
	return ""
}
