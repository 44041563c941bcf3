package main

import (
	"fmt"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestFragilePolicy: a policy with more parity gets a warning if it tolerates fewer failures than the default.
func TestFragilePolicy(t *testing.T) {
	var disks []*wire.RouteDisk
	for i := range 30 {
		disks = append(disks, &wire.RouteDisk{Writable: true, Domain: string(rune('a' + i%3))})
	}
	for text, warns := range map[string]bool{
		"span=1MiB:4+2": false, "span=1MiB:1+2,2MiB:10+4": true, "span=1MiB:10+5": false, "span=1MiB:3+0": true,
	} {
		p, _, _, err := policytags.Parse([]string{text})
		if got := lossWarning(p.Span, disks); err != nil || (got != "") != warns {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
}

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
