package storecmd

import (
	"os"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestPlanDirKeepsForeignFiles: store copy deleted whatever had the name plan in --state-dir.
func TestPlanDirKeepsForeignFiles(t *testing.T) {
	plan := t.TempDir()
	killed, err := os.MkdirTemp(plan, storeTempPrefix)
	require.NoError(t, err)
	for _, file := range []string{killed + "/list", plan + "/deleted", plan + "/budget.ods"} {
		require.NoError(t, os.WriteFile(file, nil, 0o600))
	}
	require.NoError(t, preparePlanDir(plan))
	if preparePlanDir(plan+"/budget.ods") == nil {
		t.Error("a file was taken for the directory")
	}
	if left, _ := os.ReadDir(plan); len(left) != 1 || left[0].Name() != "budget.ods" || left[0].IsDir() {
		t.Errorf("%v are left", left)
	}
}
