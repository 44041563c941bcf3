package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

func TestDriveLabel(t *testing.T) {
	root := t.TempDir()
	for link, target := range map[string]string{
		"sys/dev/block/8:1": "sys/sdc/sdc1", "sys/dev/block/8:2": "sys/dm-0", "sys/dev/block/8:3": "sys/dm-1",
		"sys/dev/block/8:4": "sys/vda", "sys/dm-0/slaves/sdc1": "sys/sdc/sdc1", "sys/dm-1/slaves/dm-0": "sys/dm-0",
		"sys/dm-1/slaves/sdc1": "sys/sdc/sdc1", "sys/dm-1/slaves/nvme0n1": "sys/nvme0n1",
		"dev/disk/by-id/ata-X_1": "dev/sdc", "dev/disk/by-id/ata-X_1-part1": "dev/sdc1", "dev/disk/by-id/wwn-0x5": "dev/sdc",
		"dev/disk/by-id/nvme-eui.1": "dev/nvme0n1", "dev/disk/by-id/nvme-y_2": "dev/nvme0n1",
		"sys/fs/btrfs/a/devices/dm-0": "sys/dm-0", "sys/fs/btrfs/a/devices/vda": "sys/vda",
		"sys/fs/btrfs/b/devices/nvme0n1": "sys/nvme0n1", "dev/mapper/crypt": "dev/dm-0",
	} {
		link, target = filepath.Join(root, link), filepath.Join(root, target)
		require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.MkdirAll(target, 0o755), os.Symlink(target, link)))
	}
	require.NoError(t, os.WriteFile(root+"/sys/sdc/sdc1/partition", nil, 0o644))
	for minor, c := range []struct{ name, want string }{
		{"no block device", ""},
		{"a partition", "sdc, ata-X_1"},
		{"LUKS", "sdc, ata-X_1"},
		{"LVM on LUKS and two drives", "nvme0n1, nvme-y_2 + sdc, ata-X_1"},
		{"no serial number", "vda"},
	} {
		if got := (Backing{Pool: unix.Mkdev(8, uint32(minor))}).Label(root); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	for _, source := range []string{"/dev/mapper/crypt", "/dev/vda"} {
		if got := newBacking(1, mountinfo.Info{FSType: "btrfs", Source: source}).Label(root); got != "sdc, ata-X_1 + vda" {
			t.Errorf("Btrfs on two drives, mounted from %s: %q", source, got)
		}
	}
}

// TestPools: subvolumes and data sets have device numbers of their own, so each counted as a drive with all the space.
func TestPools(t *testing.T) {
	btrfs := func(minor int) mountinfo.Info {
		return mountinfo.Info{FSType: "btrfs", Minor: minor, Source: "/dev/none"}
	}
	zfs := func(name string) mountinfo.Info { return mountinfo.Info{FSType: "zfs", Source: name} }
	tmpfs := mountinfo.Info{FSType: "tmpfs", Source: "tmpfs"}
	for _, c := range []struct {
		name   string
		a, b   mountinfo.Info
		shared bool
	}{
		{"subvolumes", btrfs(40), btrfs(40), true},
		{"two Btrfs", btrfs(40), btrfs(41), false},
		{"data sets", zfs("tank"), zfs("tank/eggs/1"), true},
		{"two ZFS pools", zfs("tank/eggs"), zfs("tank2/eggs"), false},
		{"other file systems with one source", tmpfs, tmpfs, false},
	} {
		a, b := newBacking(50, c.a), newBacking(51, c.b)
		if (a.Pool == b.Pool) != c.shared || a.Independent(b) == c.shared || a.Independent(Backing{}) {
			t.Errorf("%s: %+v and %+v", c.name, a, b)
		}
	}
	if b := BackingOf("/proc/self/missing"); b.MountPoint != "/proc" || b != BackingOf("/proc") {
		t.Errorf("a path that does not exist yet: %+v", b)
	}
}
