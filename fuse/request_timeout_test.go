package fuse

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestRequestTimeoutWarning: the log names a setting by which the kernel would abort a mount that waits.
func TestRequestTimeoutWarning(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"max_pages_limit", "256\n", ""},
		{"default_request_timeout", "0\n", ""},
		{"default_request_timeout", "30\n", "sysctl=fs.fuse.default_request_timeout limit=30s"},
		{"max_request_timeout", "600\n", "sysctl=fs.fuse.max_request_timeout limit=10m0s"},
	} {
		dir, log := t.TempDir(), &strings.Builder{}
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.name), []byte(c.value), 0o644))
		warnOfRequestTimeout(slog.New(slog.NewTextHandler(log, nil)), dir)
		if got := log.String(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s = %q: the log has %q, want %q", c.name, c.value, got, c.want)
		}
	}
}
