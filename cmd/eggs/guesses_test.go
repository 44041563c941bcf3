package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestShortcutsOfAllCommands: what works for one command works for all.
func TestShortcutsOfAllCommands(t *testing.T) {
	o := &options{}
	root := newRoot(o)
	eachCommand(root, func(cmd *cobra.Command) {
		name := commandName(cmd)
		typed := strings.NewReplacer(" make", " create", " remove", " delete", " list", " ls").Replace(name)
		if found, _, _ := root.Find(strings.Fields(typed)); found != cmd {
			t.Errorf("%s is not %s", typed, name)
		}
		if cmd.Flags().Lookup("dry-run") != nil && cmd.Flags().ShorthandLookup("n") == nil {
			t.Errorf("%s has --dry-run, but no -n", name)
		}
		o.output = "table"
		if cmd.InheritedFlags(); cmd.Flags().Parse([]string{"--json"}) != nil || !o.json() {
			t.Errorf("%s has no --json", name)
		}
	})
}

func TestGuesses(t *testing.T) {
	s := newCommandScript(t)
	s.run(exitOK, "snapshot create / a")
	s.run(exitOK, "snapshot delete -n / a")
	s.run(exitOK, "snapshot ls --json", `"name": "a"`)
	s.run(exitOK, "find / --json", `"path":"/"`)
	for line, want := range map[string]string{
		"mount": "eggsfuse", "quota /home": "policy set", "disk remove 1": "disk retire", "key delete k": "key revoke",
		"snapshot mak / b": "did you mean make?", "restore /notes/todo.txt": "eggs undelete",
		"key create --role reader k --json": "not supported",
	} {
		s.run(exitUsage, line, want)
	}
}
