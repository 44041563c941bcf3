package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestImportSummary: an import from Lustre printed two errors for each file, and --verify did not say that it had
// passed.
func TestImportSummary(t *testing.T) {
	run := withCluster(t)
	check := func(line string, code int, want ...string) {
		t.Helper()
		got, out := run(line)
		if got != code || !strings.HasSuffix(out, strings.Join(want, "\n")+"\n") || strings.Count(out, "eggs:") > 1 {
			t.Errorf("eggs %s: exit code %d, want %d and %q:\n%s", line, got, code, want, out)
		}
	}
	setAll := func(name string) {
		for i := range 3 {
			require.NoError(t, unix.Setxattr(fmt.Sprint("src/f", i), name, []byte("x"), 0))
		}
	}
	require.NoError(t, os.Mkdir("src", 0o755))
	for i := range 3 {
		require.NoError(t, os.WriteFile(fmt.Sprint("src/f", i), make([]byte, 100), 0o644))
	}
	const compared = ": it compared 3 files (300 B) and 1 directory, "
	check("put -r --verify src /plain", cli.ExitOK, "--verify has passed"+compared+"without their attributes")
	if !needs.Privileged(t) {
		return
	}
	setAll("trusted.lov")
	const skipped = "skipped the attribute trusted.lov of 3 files, since it belongs to the source's system"
	check("put -r --preserve --verify src/. /lab", cli.ExitOK,
		skipped, "--verify has passed"+compared+"with their attributes except for 3 skipped")
	setAll("trusted.own")
	const line = "put -r --preserve --verify src/. /lab"
	check(line, cli.ExitPartly, skipped, "--verify has failed"+compared+"with their attributes except for 3 skipped")
	if _, out := run(line); !strings.Contains(out, "eggs: 3 files: not preserved: extended attribute trusted.own (") {
		t.Errorf("the loss is not named:\n%s", out)
	}
}
