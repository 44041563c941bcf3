package mounter

import (
	"os"
	"path/filepath"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestStopAfterKilledMounter: the key of a volume stayed on the host after its last pod, if the mounter had been killed
// meanwhile.
func TestStopAfterKilledMounter(t *testing.T) {
	s, err := NewServer(Config{SpillDir: t.TempDir(), KeyDir: t.TempDir(), CacheDir: t.TempDir()})
	require.NoError(t, err)
	path := t.TempDir()
	earlier := newDaemon(&s.Config, daemonName(path), Start{})
	require.NoError(t, earlier.writeKey("key"))
	require.NoError(t, os.Mkdir(earlier.spillDir(), 0o700))

	require.NoError(t, s.stop(t.Context(), Stop{Path: path}))
	for _, dir := range []string{s.KeyDir, s.SpillDir} {
		if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) > 0 {
			t.Errorf("left: %q", left)
		}
	}
}
