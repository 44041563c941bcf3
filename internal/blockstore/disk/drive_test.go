package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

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
		if got := DriveLabel(root, unix.Mkdev(8, uint32(minor))); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
