package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// TestShortcutsOfAllCommands: what works for one command works for all.
func TestShortcutsOfAllCommands(t *testing.T) {
	o := &cli.Options{}
	root := newRoot(o)
	eachCommand(root, func(cmd *cobra.Command) {
		name := cli.CommandName(cmd)
		typed := strings.NewReplacer(" make", " create", " remove", " delete", " list", " ls").Replace(name)
		if found, _, _ := root.Find(strings.Fields(typed)); found != cmd {
			t.Errorf("%s is not %s", typed, name)
		}
		if cmd.Flags().Lookup("dry-run") != nil && cmd.Flags().ShorthandLookup("n") == nil {
			t.Errorf("%s has --dry-run, but no -n", name)
		}
		o.Output = "table"
		if cmd.InheritedFlags(); cmd.Flags().Parse([]string{"--json"}) != nil || !o.JSON() {
			t.Errorf("%s has no --json", name)
		}
	})
}

func TestGuesses(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "snapshot create / a")
	s.run(cli.ExitOK, "snapshot delete -n / a")
	s.run(cli.ExitOK, "snapshot ls --json", `"name": "a"`)
	s.run(cli.ExitOK, "find / --json", `"path":"/"`)
	for line, want := range map[string]string{
		"mount": "eggsfuse", "quota /home": "policy set", "disk remove 1": "disk retire", "key delete k": "key revoke",
		"snapshot mak / b": "did you mean make?", "restore /notes/todo.txt": "eggs undelete",
		"key create --role reader k --json": "not supported",
	} {
		s.run(cli.ExitUsage, line, want)
	}
}
