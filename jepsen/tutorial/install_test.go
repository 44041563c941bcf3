package tutorial

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestInstallAndRestore types the commands of the installation guide on three machines, loses their system drives with
// the data directories and the key, and types those of the runbook. With the default settings no backup once existed,
// and notifications watched an address at which no node listened.
func TestInstallAndRestore(t *testing.T) {
	needs.Nodes(t)
	needs.Root(t)
	needs.Programs(t, "bash", "ip", "unshare", "setpriv")
	bin, err := buildPrograms()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child",
		"bash", "testdata/install.sh", bin, "../..", t.TempDir())
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
}
