package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestDiskIsPrivate: every user of a node's machine could read its blocks. New entries are private, and Open closes
// those that an earlier release has left at the top.
func TestDiskIsPrivate(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	path, outside := t.TempDir(), t.TempDir()
	check := func(when string) {
		t.Helper()
		require.NoError(t, filepath.WalkDir(path, func(p string, e fs.DirEntry, err error) error {
			if err != nil || p == path || e.Type() == fs.ModeSymlink {
				return err
			}
			info, err := e.Info()
			if err == nil && info.Mode()&0o077 != 0 {
				t.Errorf("%s, %s has the mode %v", when, p, info.Mode())
			}
			return err
		}))
	}
	d, err := Open(Options{Path: path})
	require.NoError(t, err)
	require.NoError(t, d.Mkdir("blocks"))
	f, err := d.OpenFile("blocks/new", os.O_WRONLY|os.O_CREATE)
	require.NoError(t, err)
	require.NoError(t, errors.Join(f.Close(), d.Close()))
	check("on a new disk")

	require.NoError(t, errors.Join(os.Chmod(path+"/blocks", 0o755), os.WriteFile(path+"/erased", nil, 0o644),
		os.Chmod(outside, 0o755), os.Symlink(outside, path+"/link")))
	d, err = Open(Options{Path: path})
	require.NoError(t, err)
	defer d.Close()
	check("on an old disk")
	if info, err := os.Stat(outside); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("the target of a symlink has changed: %v, %v", info, err)
	}
}
