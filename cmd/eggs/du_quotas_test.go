package main

import (
	"os"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/require"
)

// TestDuQuotas: du --quotas adds each directory's own limits and their use, and du without it shows none.
func TestDuQuotas(t *testing.T) {
	run := withCluster(t)
	require.NoError(t, os.WriteFile("f", make([]byte, 900), 0o600))
	for _, x := range []struct {
		line string
		code int
		says string
	}{
		{line: "mkdir /h /h/ann /h/bob /h/ann/d"},
		{line: "policy set /h/ann quota=1000 files=4 stored=2KiB history=1GiB"},
		{line: "put f /h/ann"},
		{"du --quotas /h", cli.ExitOK, "DELETED LIMITS PATH 900 B 1 1 0 B quota 900 B of 1000 B (90 %), files 2 of 4 " +
			"(50 %), stored 900 B of 2.0 KiB (43 %), history 0 B of 1.0 GiB (0 %) /h/ann 0 B 0 0 0 B - /h/bob"},
		{"du --quotas /h/ann/f", cli.ExitOK, "- /h/ann/f"},
		{"du --quotas -s -o json /h/ann", cli.ExitOK, `"limits": { "max_bytes": 1000, "max_files": 4, ` +
			`"max_stored_bytes": 2048, "stored_bytes": 900, "max_history_bytes": 1073741824 }`},
		{"du -s -o json /h/ann", cli.ExitOK, `"deleted_bytes": 0 }`},
		{"du /h", cli.ExitOK, "DELETED PATH"},
		{"du --quotas --retained /h", cli.ExitUsage, "with --quotas"},
		{"du --quotas --by owner /h", cli.ExitUsage, "with --quotas"},
	} {
		code, out := run(x.line)
		if code != x.code || !strings.Contains(strings.Join(strings.Fields(out), " "), x.says) {
			t.Errorf("eggs %s: exit code %d, want %d and %q:\n%s", x.line, code, x.code, x.says, out)
		}
	}
}
