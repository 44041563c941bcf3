package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestDriveOf: partitions of one drive fail together, so they have the name of the drive.
func TestDriveOf(t *testing.T) {
	sysfs := t.TempDir()
	drive, partition := filepath.Join(sysfs, "sda"), filepath.Join(sysfs, "sda", "sda1")
	require.NoError(t, errors.Join(
		os.MkdirAll(partition, 0o755), os.WriteFile(filepath.Join(partition, "partition"), []byte("1\n"), 0o644),
		os.Symlink(drive, filepath.Join(sysfs, "8:0")), os.Symlink(partition, filepath.Join(sysfs, "8:1")),
	))
	for number, want := range map[string]string{"8:0": "sda", "8:1": "sda", "0:45": "0:45"} {
		if got := driveOf(sysfs, number); got != want {
			t.Errorf("%s: %q, want %q", number, got, want)
		}
	}
}
