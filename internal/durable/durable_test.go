package durable

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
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

// TestReplaceAnyPath: a file that can be written can be replaced, even with the longest name or in a drop box.
func TestReplaceAnyPath(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o300))
	defer os.Chmod(dir, 0o700)
	require.NoError(t, Replace(filepath.Join(dir, strings.Repeat("n", 255)), nil, nil))
}

// TestReplaceOwnAfterCrash: no earlier content stays under a temporary name.
func TestReplaceOwnAfterCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path+".new", []byte("a longer secret"), 0o600))
	require.NoError(t, ReplaceOwn(path, []byte("new")))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	if all, _ := os.ReadDir(filepath.Dir(path)); string(text) != "new" || len(all) != 1 {
		t.Errorf("%q, among %v", text, all)
	}
}
