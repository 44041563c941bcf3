package node

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/config"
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

// TestDefaultBackups: a node backs up to a disk that does not share the data directory's drive, for no other user to
// read, and writes nothing at the path of a disk that is gone.
func TestDefaultBackups(t *testing.T) {
	needs.Root(t)
	beside, dir := t.TempDir(), t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=8g"))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	n := startNode(t, Config{Disks: []config.Disk{{Path: beside}, {Path: dir}}})
	wait.Until(t, "the first backup", func() bool { return n.backupStatus().GetLast() != 0 })
	if info, err := os.Stat(dir + "/backups"); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory: %v, %v", info, err)
	}
	data := disk.BackingOf(n.cfg.Data)
	disks := n.backupDisks(data)
	if len(disks) != 1 {
		t.Fatalf("the disks are %v", disks)
	}
	require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH))
	if _, _, err := disks[0].Space(); err == nil {
		t.Error("the bare mount point has space for backups")
	}
	wait.Until(t, "the node has no disk for backups", func() bool { return len(n.backupDisks(data)) == 0 })
}
