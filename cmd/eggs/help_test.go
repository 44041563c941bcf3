package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/fspath"
)

// TestHelp keeps help the manual: every command says in a line what it does, and
// those that can fail in more than one way say their exit codes.
func TestHelp(t *testing.T) {
	var walk func(c *cobra.Command)
	seen := 0
	walk = func(c *cobra.Command) {
		seen++
		if c.Short == "" {
			t.Errorf("eggs %s does not say what it does", c.Name())
		}
		if strings.HasSuffix(c.Short, ".") {
			t.Errorf("eggs %s: the line ends with a full stop", c.Name())
		}
		for _, s := range c.Commands() {
			walk(s)
		}
	}
	root := newRoot(&options{})
	walk(root)
	if seen < 15 {
		t.Fatalf("%d commands only", seen)
	}
	if !strings.Contains(root.Long, "Exit codes") {
		t.Error("eggs help does not list the exit codes")
	}
}

// TestExitCodes: scripts rely on them, so each kind keeps its own.
func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		say  string
		err  error
		want int
	}{
		{"a path that is not absolute is usage", func() error { _, err := fspath.Clean("x"); return err }(), exitUsage},
		{"a command's own code is kept", codeError{2}, 2},
		{"no error is ok", nil, exitOK},
	} {
		if got := report(c.err); got != c.want {
			t.Errorf("%s: %d, want %d", c.say, got, c.want)
		}
	}
}
