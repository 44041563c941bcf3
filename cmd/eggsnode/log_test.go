package main

import (
	"errors"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestLogEscapes: names in a log record, such as paths of disks and files, cannot control the terminal that shows the
// log, or forge a record.
func TestLogEscapes(t *testing.T) {
	const name = "\x1b]0;x\a\u009b2J\x9b\r\nforged"
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		log, err := newLogger(&out, format, "info")
		require.NoError(t, err)
		log.With("disk", name).Warn(name, "err", errors.New(name))
		line := strings.TrimSuffix(out.String(), "\n")
		if strings.ContainsAny(line, "\x1b\a\u009b\r\n") || strings.Count(line, "forged") != 3 {
			t.Errorf("%s: %q", format, line)
		}
	}
}
