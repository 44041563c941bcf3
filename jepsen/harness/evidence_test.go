package harness

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestRemoveEvidence: a run removes what an earlier one left in its directory, and nothing else. The logs of mounts have
// random names, so they would otherwise pass for those of the new run.
func TestRemoveEvidence(t *testing.T) {
	out, others := t.TempDir(), []string{"mnt.log", "nodes.log", "run.log"}
	earlier := []string{
		"mnt618288502.log", "node4.log", "eggss3.log", "trouble-fsck.txt", "not-linearizable-0-0.html", "report.html",
		"report.json",
	}
	for _, name := range slices.Concat(earlier, others) {
		require.NoError(t, os.WriteFile(filepath.Join(out, name), nil, 0o644))
	}
	require.NoError(t, removeEvidence(out))
	entries, err := os.ReadDir(out)
	require.NoError(t, err)
	if !slices.EqualFunc(entries, others, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
		t.Errorf("left are %v, want %v", entries, others)
	}
}
