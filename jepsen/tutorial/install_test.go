package tutorial

import (
	"context"
	"os"
	"os/exec"
	"regexp"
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
	guide, err := os.ReadFile("../../docs/guide/install.md")
	require.NoError(t, err)
	build := regexp.MustCompile(`(?m)^    make (.*)$`).FindSubmatch(guide)
	if build == nil {
		t.Fatal("the guide has no make command")
	}
	bin := t.TempDir()
	installPrograms(t, recipe(t, string(build[1])), bin)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child",
		"bash", "testdata/install.sh", bin, "../..", t.TempDir())
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
}
