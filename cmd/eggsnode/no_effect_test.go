package main

import (
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestUnitWarnings: sizes that are probably not read as they were meant are accepted, with a warning.
func TestUnitWarnings(t *testing.T) {
	for line, want := range map[string]string{
		"repair-rate: 100":     "100 B/s",
		"reserve: 10":          "10 B;",
		"scrub-rate: 100 Mb/s": "not bits: 95 MiB/s",
		"scrub-rate: 100 MB/s": "",
		"gc-interval: 5M":      "read as 5m0s",
		"repair-rate: 0":       "",
		"reserve: 1048576":     "",
		"reserve: 10 B":        "",
	} {
		_, s, err := given(t, line, nil, nil)
		require.NoError(t, err)
		if got := strings.Join(s.unitWarnings(), "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: warning %q, want %q", line, got, want)
		}
	}
}
