package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/internal/testing/require"
)

// The tests of this package never read the settings file of the user who runs them.
func init() { os.Setenv("EGGS_SETTINGS", os.DevNull) }

func writeSettings(t *testing.T, dir, text string) string {
	path := filepath.Join(dir, "eggs.yaml")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// TestSettingsForms: a file means the same however an editor saved it.
func TestSettingsForms(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	const plain = "# production\ncluster: a, b:1\nkey-file: k\ntimeout: 1m\n"
	utf16 := "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00"
	want := settings{"a:3447,b:1", filepath.Join(dir, "k"), time.Minute}
	for _, text := range []string{
		plain, "\ufeff" + plain, strings.ReplaceAll(plain, "\n", "\r\n"), strings.TrimSpace(plain), utf16,
		"---\n" + plain + "---\n", "Cluster: [a, 'b:1']\nkey_file: \"~/k\"\ntimeout: 60s # a comment",
		"cluster:\n  - a\n  - b:1\nkeyFile: " + want.keyFile + "  \n\ntimeout: 1m",
	} {
		if got, err := readSettings(writeSettings(t, dir, text)); err != nil || got != want {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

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
		path := writeSettings(t, dir, text)
		code, out := runCommand(t, []string{"ls", "--settings", path, "--key-file", os.DevNull})
		if code != exitUsage || !strings.Contains(out, path+": "+want) {
			t.Errorf("%q: exit code %d, %q; want %q", text, code, out, want)
		}
	}
}

// TestSettingsPrecedence: a flag overrides a variable, and a variable overrides the file in the default place.
func TestSettingsPrecedence(t *testing.T) {
	dir := t.TempDir()
	writeSettings(t, filepath.Join(dir, "eggsfs"), "cluster: file\nkey-file: /file\ntimeout: 1s")
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("EGGS_SETTINGS", "")
	for _, x := range []struct{ variables, flags, want string }{
		{"", "", "file:3447 /file 1s"},
		{"variable", "", "variable:3447  1s"}, // the client reads EGGS_KEY_FILE itself
		{"variable", "--cluster flag --key-file /flag --timeout 30s", "flag:3447 /flag 30s"},
		{"", "--cluster flag", "flag:3447 /file 1s"},
	} {
		t.Setenv("EGGS_CLUSTER", x.variables)
		t.Setenv("EGGS_KEY_FILE", x.variables)
		o, flags := &options{}, pflag.NewFlagSet("", pflag.ContinueOnError)
		o.addFlags(flags)
		require.NoError(t, flags.Parse(strings.Fields(x.flags)))
		err := o.applySettings(flags.Changed)
		if got := o.cluster + " " + o.keyFile + " " + o.timeout.String(); err != nil || got != x.want {
			t.Errorf("variables %q, flags %q: got %q, %v; want %q", x.variables, x.flags, got, err, x.want)
		}
	}
}

// TestSettingsReachCommands: commands use the file, also find, which parses its own flags. A file that is named must
// exist, but the help does not need it.
func TestSettingsReachCommands(t *testing.T) {
	run := withCluster(t)
	path := writeSettings(t, t.TempDir(),
		"cluster: "+os.Getenv("EGGS_CLUSTER")+"\nkey-file: "+os.Getenv("EGGS_KEY_FILE"))
	t.Setenv("EGGS_CLUSTER", "")
	t.Setenv("EGGS_KEY_FILE", "")
	t.Setenv("EGGS_SETTINGS", path+".missing")
	for line, want := range map[string]int{
		"ls --settings " + path: exitOK, "find -settings " + path: exitOK, "ls": exitUsage, "find": exitUsage,
		"help ls": exitOK, "version": exitOK, "completion bash": exitOK,
	} {
		if code, out := run(line); code != want {
			t.Errorf("eggs %s: exit code %d, want %d; it printed %.200q", line, code, want, out)
		}
	}
}
