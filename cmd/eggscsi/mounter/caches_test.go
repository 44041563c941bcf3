package mounter

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestPruneKeepsForeignDirs: any directory in --cache-dir with a name of 24 hexadecimal digits was deleted.
func TestPruneKeepsForeignDirs(t *testing.T) {
	s := &Server{CacheDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	cache := filepath.Join(s.CacheDir, strings.Repeat("a", 24), eggs.ClusterID(1).String())
	foreign := filepath.Join(s.CacheDir, strings.Repeat("b", 24), "results")
	require.NoError(t, os.MkdirAll(cache, 0o700))
	require.NoError(t, os.MkdirAll(foreign, 0o700))
	s.pruneCaches()
	require.NoError(t, os.Remove(foreign))
	if _, err := os.Stat(cache); err == nil {
		t.Error("the idle cache is left")
	}
}
