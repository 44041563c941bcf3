package main

import (
	"fmt"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/memcluster"
)

// TestRestoreKeepsHomesTogether: the policy was restored after the directories, which never change their shards.
func TestRestoreKeepsHomesTogether(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /site/home/anna")
	s.run(cli.ExitOK, "policy set /site/home shards=per-subdirectory")
	for i := range 70 {
		memcluster.Mkdir(t, s.c, s.attr("/site/home/anna").ID, fmt.Sprint(i))
	}
	s.run(cli.ExitOK, "snapshot make /site s")
	s.run(cli.ExitOK, "snapshot restore --to /new /site s")
	s.run(cli.ExitOK, "policy get /new/home", "shards per-subdirectory")
	for i := range 70 {
		if s.attr(fmt.Sprint("/new/home/anna/", i)).ID.Shard() != s.attr("/new/home/anna").ID.Shard() {
			t.Fatalf("directory %d is not in its home's shard", i)
		}
	}
}

// TestBudgetOfEmptyDirectory: its question swallowed the next lines of the installation guide.
func TestBudgetOfEmptyDirectory(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /new /emptied/d")
	clitest.Write(t, s.c, s.attr("/emptied/d").ID, "f", "text")
	s.run(cli.ExitOK, "rm -r /emptied/d")
	s.run(cli.ExitOK, "policy set /emptied history=1GiB", "the budget for old versions becomes")
	if _, out := runCommand(t, append([]string{"policy", "set", "/new", "history=1GiB"}, s.flags...)); out != "" {
		t.Errorf("it reports a loss: %s", out)
	}
}
