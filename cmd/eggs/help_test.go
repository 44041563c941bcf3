package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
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
	root := newRoot(&cli.Options{})
	walk(root)
	if seen < 15 {
		t.Fatalf("%d commands only", seen)
	}
	if !strings.Contains(root.Long, "Exit codes") {
		t.Error("eggs help does not list the exit codes")
	}
}
