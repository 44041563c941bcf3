package node

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// markAbsent tells a node that its first disk is absent, or is back.
func markAbsent(t *testing.T, n *Node, absent bool) {
	facts := &wire.Facts{Disks: []*wire.DiskFact{{Id: n.blocks.Disks()[0].Id, Node: uint64(n.id), Absent: absent}}}
	require.NoError(t, n.dir.Update(func(id *datadir.Identity) bool { return id.MarkRetired(facts) }))
}

// TestDiskIsReplacedWhileRunning: the path of a disk that had failed was refused until a restart, even for that disk.
func TestDiskIsReplacedWhileRunning(t *testing.T) {
	dir := t.TempDir()
	path, away := dir+"/a", dir+"/away"
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: path}}}
	old := usedDataDir(t, cfg).dir.Identity().Disks[0].ID
	n := withDisks(t, cfg)
	serves := func(want ...string) {
		t.Helper()
		wait.Until(t, "the expected disks are served", func() bool {
			require.NoError(t, n.disks.openLate(t.Context()))
			return slices.Equal(servedIDs(n), want)
		})
	}
	require.NoError(t, os.Rename(path, away))
	serves("")
	markAbsent(t, n, true)
	require.NoError(t, os.Rename(away, path))
	serves(old)
	markAbsent(t, n, false)

	require.NoError(t, errors.Join(os.Rename(path, away), os.Mkdir(path, 0o755)))
	if _, err := n.disks.attach(t.Context(), datadir.Disk{Path: path}); !errors.Is(err, eggs.NotExist) {
		t.Fatalf("in place of a disk that is still expected: %v", err)
	}
	markAbsent(t, n, true)
	serves("")
	added, err := n.disks.attach(t.Context(), datadir.Disk{Path: path})
	require.NoError(t, err)
	wait.Until(t, "the old disk is accepted at another path", func() bool {
		_, err := n.disks.attach(t.Context(), datadir.Disk{Path: away})
		return err == nil
	})
	serves(added.String(), old)
}

// TestBareMountPointIsNoDisk: a start replaces an absent disk only by a mounted one, and so does 'eggs disk add'.
func TestBareMountPointIsNoDisk(t *testing.T) {
	needs.Root(t)
	mount := func(path string) {
		require.NoError(t, errors.Join(os.MkdirAll(path, 0o755), syscall.Mount("eggs", path, "tmpfs", 0, "")))
		t.Cleanup(func() { syscall.Unmount(path, syscall.MNT_DETACH) })
	}
	dir := t.TempDir()
	path := dir + "/srv/a"
	mount(dir + "/srv")
	mount(path)
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: path}}}
	old := usedDataDir(t, cfg).dir.Identity().Disks[0].ID
	n := withDisks(t, cfg)
	require.NoError(t, os.Remove(path+"/identity"))
	wait.Until(t, "the dead disk is unmounted", func() bool { return servedIDs(n)[0] == "" && syscall.Unmount(path, 0) == nil })
	markAbsent(t, n, true)
	n.blocks.Close()
	n = withDisks(t, cfg)
	if _, err := n.disks.attach(t.Context(), datadir.Disk{Path: path}); err == nil || !missingFile(path+"/identity") {
		t.Fatalf("the mount point has become a disk: %v", err)
	}
	n.blocks.Close()
	mount(path)
	if got := servedIDs(withDisks(t, cfg))[0]; got == "" || got == old {
		t.Errorf("served %q in place of %s", got, old)
	}
}
