package main

import (
	"os"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/require"
)

// TestHostileNames: no command passes the control characters of a name to a terminal, but data stays exact. @ stands
// for the name.
func TestHostileNames(t *testing.T) {
	withCluster(t)
	require.NoError(t, os.WriteFile(clitest.Hostile, []byte(clitest.Hostile), 0o600))
	words := func(line string) []string {
		return strings.Split(strings.ReplaceAll(line, "@", clitest.Hostile), " ")
	}
	run := func(line string) string {
		return clitest.OnPTY(t, func() { cli.Report(execute(t.Context(), words(line))) })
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
		clitest.CheckEscaped(t, "eggs "+line, run(line))
	}
	for line, want := range map[string]string{
		"cat /@/@": clitest.Hostile, "get /@/@ -": clitest.Hostile, "find /@/link -print0": "/" + clitest.Hostile + "/link\x00",
	} {
		if got := run(line); got != want {
			t.Errorf("eggs %s printed %q, want %q", line, got, want)
		}
	}
	if _, out := runCommand(t, words("ls /")); out != clitest.Hostile+"\n" {
		t.Errorf("eggs ls wrote %q to a file", out)
	}
	_, out := runCommand(t, words("explain -r /"))
	clitest.CheckEscaped(t, "eggs explain -r to a file", out)
}
