package main

import (
	"os"
	"testing"

	"eggsfs/internal/testing/require"
)

// The score of a login session is lowered, and an administrator's choice stays.
func TestOOMScore(t *testing.T) {
	file := t.TempDir() + "/score"
	for inherited, want := range map[string]string{"0\n": "-900", "200\n": "-900", "-1000\n": "-1000\n"} {
		require.NoError(t, os.WriteFile(file, []byte(inherited), 0o600))
		require.NoError(t, lowerOOMScore(file))
		if got, _ := os.ReadFile(file); string(got) != want {
			t.Errorf("%q became %q, want %q", inherited, got, want)
		}
	}
}
