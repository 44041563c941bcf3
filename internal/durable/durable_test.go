package durable

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestReplace: a replacement is private, one that fails keeps the old content, and neither leaves a temporary file.
func TestReplace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	require.NoError(t, os.WriteFile(path, []byte("older"), 0o644))
	require.NoError(t, Replace(path, []byte("old"), nil))
	if err := Replace(path, []byte("new"), func(*os.File) error { return fs.ErrPermission }); err == nil {
		t.Error("no error")
	}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	info, err := os.Stat(path)
	require.NoError(t, err)
	all, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	if string(text) != "old" || info.Mode() != 0o600 || len(all) != 1 {
		t.Errorf("%q with mode %v, among %v", text, info.Mode(), all)
	}
}
