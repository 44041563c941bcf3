package cli

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/display"
)

// TestCount: the first look at a new cluster is at one node and one directory.
func TestCount(t *testing.T) {
	for want, got := range map[string]string{
		"1 node": display.Count(1, "node"), "0 nodes": display.Count(0, "node"), "1 directory": display.Count(uint64(1), "directory"),
		"1,204 directories": display.Count(uint64(1204), "directory"),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestQuoted: no name does anything to a terminal, and the quoted form can be given to a shell. Plain names stay plain.
func TestQuoted(t *testing.T) {
	for name, want := range map[string]string{
		"report.pdf": "report.pdf", "two words": "two words", "it's": "it's", `a\b`: `a\b`, "über 日本": "über 日本",
		"a\nb": `$'a\nb'`, "\x1b[31mred": `$'\033[31mred'`, "it's\r": `$'it\'s\015'`, "\xff": `$'\377'`,
		"\\\t": `$'\\\t'`, "gpj.\u202etxt": `$'gpj.\342\200\256txt'`, "\x011": `$'\0011'`, "\ufffd\n": "$'\ufffd\\n'",
	} {
		got := Quoted(name)
		if got != want {
			t.Errorf("%q is shown as %s, want %s", name, got, want)
		}
		if bash, err := exec.LookPath("bash"); err == nil && got != name {
			if out, err := exec.Command(bash, "-c", "printf %s "+got).Output(); err != nil || string(out) != name {
				t.Errorf("a shell takes %s for %q, %v", got, out, err)
			}
		}
	}
}

// TestOutputIsFiltered: text that a command did not escape, such as a node's answer, has no effect on a terminal
// either.
func TestOutputIsFiltered(t *testing.T) {
	line := strings.ReplaceAll(clitest.Hostile, "\n", "")
	clitest.CheckEscaped(t, "stdout", clitest.OnPTY(t, func() { fmt.Fprint(Stdout, line) }))
	clitest.CheckEscaped(t, "say", clitest.OnPTY(t, func() { (&Options{}).Say("%s", line) }))
}
