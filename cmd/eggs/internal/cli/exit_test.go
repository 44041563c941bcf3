package cli

import (
	"testing"

	"eggsfs/cmd/eggs/internal/fspath"
)

// TestExitCodes: scripts rely on them, so each kind keeps its own.
func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		say  string
		err  error
		want int
	}{
		{"a path that is not absolute is usage", func() error { _, err := fspath.Clean("x"); return err }(), ExitUsage},
		{"a command's own code is kept", ExitWith(2), 2},
		{"no error is ok", nil, ExitOK},
	} {
		if got := Report(c.err); got != c.want {
			t.Errorf("%s: %d, want %d", c.say, got, c.want)
		}
	}
}
