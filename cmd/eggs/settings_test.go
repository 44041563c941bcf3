package main

import (
	"os"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
)

// The tests of this package never read the settings file of the user who runs them.
func init() { os.Setenv("EGGS_SETTINGS", os.DevNull) }

// TestSettingsErrors: a mistake is a usage error that names the file and the line.
func TestSettingsErrors(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]string{
		"cluster: a\nclustr: b":       `line 2: unknown key "clustr"; did you mean "cluster"?`,
		"cluster: a\n\ncluster: b":    "line 3: cluster is already set on line 1",
		"cluster: a\n---\ncluster: b": "line 3: cluster is already set on line 1",
		"#\ncluster=a":                `line 2: expected "KEY: VALUE"`,
		"cluster: a: b\ntimeout: 1s":  "line 1: mapping values",
		"cluster: a\nkey-file: \xe9t": "line 2: ",
		"cluster:\n":                  "line 1: cluster: expected a value",
		"cluster: []":                 "line 1: cluster: it names no node",
		"key-file: [a, b]":            "line 1: key-file: expected a plain value",
		"timeout: 30":                 `line 1: timeout: "30" is not a duration`,
		"timeout: 0":                  `line 1: timeout: "0" is not a positive duration`,
	} {
		path := clitest.WriteSettings(t, dir, text)
		code, out := runCommand(t, []string{"ls", "--settings", path, "--key-file", os.DevNull})
		if code != cli.ExitUsage || !strings.Contains(out, path+": "+want) {
			t.Errorf("%q: exit code %d, %q; want %q", text, code, out, want)
		}
	}
}

// TestSettingsReachCommands: commands use the file, also find, which parses its own flags. A file that is named must
// exist, but the help does not need it.
func TestSettingsReachCommands(t *testing.T) {
	run := withCluster(t)
	path := clitest.WriteSettings(t, t.TempDir(),
		"cluster: "+os.Getenv("EGGS_CLUSTER")+"\nkey-file: "+os.Getenv("EGGS_KEY_FILE"))
	t.Setenv("EGGS_CLUSTER", "")
	t.Setenv("EGGS_KEY_FILE", "")
	t.Setenv("EGGS_SETTINGS", path+".missing")
	for line, want := range map[string]int{
		"ls --settings " + path: cli.ExitOK, "find -settings " + path: cli.ExitOK, "ls": cli.ExitUsage, "find": cli.ExitUsage,
		"help ls": cli.ExitOK, "version": cli.ExitOK, "completion bash": cli.ExitOK,
	} {
		if code, out := run(line); code != want {
			t.Errorf("eggs %s: exit code %d, want %d; it printed %.200q", line, code, want, out)
		}
	}
}
