package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/term"

	"eggsfs/internal/testing/require"
)

// hostile has an escape sequence, a C1 control as a character and as a byte, a carriage return and a forged line.
const hostile = "\x1b]0;x\a\u009b2J\x9b\r\nforged"

// onPTY returns what do writes to standard output and standard error when both are a terminal.
func onPTY(t *testing.T, do func()) string {
	screen, tty := terminal(t)
	_, err := term.MakeRaw(int(tty.Fd()))
	require.NoError(t, err)
	written := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(screen) // ends with EIO when tty is closed
		written <- b
	}()
	outWas, errWas := os.Stdout, os.Stderr
	defer func() { os.Stdout, os.Stderr = outWas, errWas }()
	os.Stdout, os.Stderr = tty, tty
	do()
	tty.Close()
	return string(<-written)
}

// checkEscaped fails unless an output has the hostile name, and has it without effect.
func checkEscaped(t *testing.T, what, out string) {
	t.Helper()
	for _, raw := range []string{"\x1b]", "\a", "\x9b", "\r", "\nforged"} {
		if strings.Contains(out, raw) {
			t.Errorf("%s printed %q in %q", what, raw, out)
		}
	}
	if !strings.Contains(out, "forged") {
		t.Errorf("%s did not print the name: %q", what, out)
	}
}

// TestHostileNames: no command passes the control characters of a name to a terminal, but data stays exact. @ stands
// for the name.
func TestHostileNames(t *testing.T) {
	withCluster(t)
	require.NoError(t, os.WriteFile(hostile, []byte(hostile), 0o600))
	words := func(line string) []string {
		return strings.Split(strings.ReplaceAll(line, "@", hostile), " ")
	}
	run := func(line string) string {
		return onPTY(t, func() { report(execute(t.Context(), words(line))) })
	}
	for _, line := range []string{"mkdir /@", "policy set /@ quota=1GiB", "put -q @ /@/@", "ln -s @ /@/link"} {
		if out := run(line); out != "" {
			t.Fatalf("eggs %s: %q", line, out)
		}
	}
	for _, line := range []string{
		"put @ /@/@", "get /@/@ copy", "ls /", "ls -l /@", "ls / /@", "ls -o json /", "stat /@", "stat /@/link", "du /",
		"policy get /@", "find /", "find / -o json", "snapshots /@/@", "undelete --as @2 /@/@",
		"explain /@/@", "explain -r /",
		"mkdir /@", "mkdir @", "rm /@", "cat /@/no", "mv /@ /@/x", "put @.no /", "put -r @.no /", "get /@/@ @/no",
		"sync @", "ls --settings @.no", "ls --key-file @.no", "key revoke @", "@",
	} {
		checkEscaped(t, "eggs "+line, run(line))
	}
	for line, want := range map[string]string{
		"cat /@/@": hostile, "get /@/@ -": hostile, "find /@/link -print0": "/" + hostile + "/link\x00",
	} {
		if got := run(line); got != want {
			t.Errorf("eggs %s printed %q, want %q", line, got, want)
		}
	}
	if _, out := runCommand(t, words("ls /")); out != hostile+"\n" {
		t.Errorf("eggs ls wrote %q to a file", out)
	}
	_, out := runCommand(t, words("explain -r /"))
	checkEscaped(t, "eggs explain -r to a file", out)
}

// TestOutputIsFiltered: text that a command did not escape, such as a node's answer, has no effect on a terminal
// either.
func TestOutputIsFiltered(t *testing.T) {
	line := strings.ReplaceAll(hostile, "\n", "")
	checkEscaped(t, "stdout", onPTY(t, func() { fmt.Fprint(stdout, line) }))
	checkEscaped(t, "say", onPTY(t, func() { (&options{}).say("%s", line) }))
}
