package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// commandScript runs command lines against a cluster in memory.
type commandScript struct {
	*testing.T
	c     *client.Client
	flags []string
}

func newCommandScript(t *testing.T) commandScript {
	w := memcluster.New(t, memcluster.Config{})
	return commandScript{t, w.Client(), []string{"--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}}
}

// run checks the exit code of a command line, and that its output contains each of want. Runs of white space in the
// output count as one space.
func (s commandScript) run(code int, line string, want ...string) {
	s.Helper()
	got, out := runCommand(s.T, append(strings.Fields(line), s.flags...))
	ok := got == code
	for _, text := range want {
		ok = ok && strings.Contains(strings.Join(strings.Fields(out), " "), text)
	}
	if !ok {
		s.Errorf("eggs %s: exit code %d, want %d; it printed\n%s\nwant %q", line, got, code, out, want)
	}
}

func (s commandScript) attr(path string) client.Attr {
	s.Helper()
	a, err := s.c.Walk(s.Context(), path)
	require.NoError(s, err)
	return a
}

// TestHardLinkCommands: ln creates hard links, the commands that show or change attributes see one file under all
// names, and those that write replace one name.
func TestHardLinkCommands(t *testing.T) {
	s := newCommandScript(t)
	clitest.Write(t, s.c, eggs.Root, "a", "old")
	inode := fmt.Sprint("inode ", s.attr("/a").ID.Ino(), " ")
	s.run(cli.ExitOK, "mkdir /d")
	s.run(cli.ExitOK, "stat /a", inode, "links 1 ")
	s.run(cli.ExitFailure, "policy get /a",
		"/a: not a directory: a file without hard links has the policies of its directory")
	s.run(cli.ExitOK, "ln /a /b")
	s.run(cli.ExitOK, "ln /b /d")
	s.run(cli.ExitOK, "stat /d/b", inode, "links 3 ")
	s.run(cli.ExitOK, "ls -o json /d", `"links": 3`)
	s.run(cli.ExitOK, "chmod 640 /b")
	s.run(cli.ExitOK, "ls -l /d", "-rw-r-----")

	s.run(cli.ExitFailure, "ln /a /b", "eggs: /b: exists already")
	s.run(cli.ExitFailure, "ln /d /e", "eggs: /d: is a directory: a directory cannot have hard links")
	s.run(cli.ExitNotFound, "ln /no /e", "eggs: /no: does not exist")
	s.run(cli.ExitNotFound, "ln /a /no/e", "eggs: /no: does not exist")
	s.run(cli.ExitUsage, "ln a /e", "paths are absolute")
	s.run(cli.ExitOK, "policy set /d files=1")
	s.run(cli.ExitFailure, "ln /a /d", "eggs: /d: "+eggs.Quota.String())

	s.run(cli.ExitOK, "policy set /b files=changeable")
	s.run(cli.ExitOK, "policy get /d/b", "files changeable")
	s.run(cli.ExitOK, "policy get /d", "files write-once")
	s.run(cli.ExitFailure, "policy set /b quota=1GiB", "eggs: /b: invalid: a file with hard links has no quota")
	s.run(cli.ExitFailure, "policy set /b versions=deletable", "eggs: /b: invalid: a file with hard links has no quota")

	s.run(cli.ExitFailure, "cp /a /b", "it cannot be copied to itself")
	s.run(cli.ExitOK, "mv /a /b")
	s.run(cli.ExitNotFound, "stat /a")
	s.run(cli.ExitOK, "stat /b", inode, "links 2 ")

	// A file that differs only in its permissions is replaced, so that the other name keeps them.
	local := filepath.Join(t.TempDir(), "b")
	require.NoError(t, os.WriteFile(local, []byte("new"), 0o600))
	mtime := s.attr("/b").Mtime.Std()
	require.NoError(t, os.Chtimes(local, mtime, mtime))
	s.run(cli.ExitOK, "put -r "+local+" /")
	s.run(cli.ExitOK, "cat /b /d/b", "newold")
	s.run(cli.ExitOK, "stat /d/b", "links 1 ", "mode 0640")
	s.run(cli.ExitOK, "check --count -o json", `"anchors": 1,`, `"ended_links": 2,`)
}

// TestPolicySetNamesLinks: a policy reaches the linked files whose names are all in the tree. set names the others,
// which it once left out without a word.
func TestPolicySetNamesLinks(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /d /d/sub")
	clitest.Write(t, s.c, s.attr("/d").ID, "inside", "text")
	clitest.Write(t, s.c, eggs.Root, "outside", "text")
	s.run(cli.ExitOK, "ln /d/inside /d/sub")
	s.run(cli.ExitOK, "ln /outside /d/sub")
	_, out := runCommand(t, append(strings.Fields("policy set /d files=changeable"), s.flags...))
	if !strings.Contains(out, "/d/sub/outside has hard links, and keeps another value of files") ||
		strings.Contains(out, "inside") {
		t.Errorf("policy set printed\n%s\nwant a note of /d/sub/outside only", out)
	}
	s.run(cli.ExitOK, "policy get /d/sub/inside", "files changeable")
	s.run(cli.ExitOK, "policy get /d/sub/outside", "files write-once")

	s.run(cli.ExitOK, "rm /outside")
	s.run(cli.ExitOK, "policy get /d/sub/outside", "files changeable")
	s.run(cli.ExitFailure, "policy set /d/sub/outside snapshot=0", "a file with one name has the policies of its directory")
}

// TestLinkLockedFile: ln names the client whose lock refuses a first link, and locks shows a lock on a linked file
// under each of its names.
func TestLinkLockedFile(t *testing.T) {
	s := newCommandScript(t)
	clitest.Write(t, s.c, eggs.Root, "a", "text")
	lock := func(dir eggs.InodeID, name string, ranges ...client.LockRange) {
		_, err := s.c.SetLocks(t.Context(), dir, name, client.Flock, ranges)
		require.NoError(t, err)
	}
	whole := client.LockRange{End: math.MaxInt64, Write: true}
	lock(eggs.Root, "a", whole)
	s.run(cli.ExitFailure, "ln /a /b", "eggs: /a: the file is locked by ")
	lock(eggs.Root, "a")
	s.run(cli.ExitOK, "ln /a /b")
	anchor := s.attr("/a").Anchor
	lock(anchor, eggs.AnchorName, whole)
	s.run(cli.ExitOK, "locks -o json /b", `"path": "/b", "kind": "flock"`)
	s.run(cli.ExitOK, "locks", "anchor "+anchor.String())
}

// TestUnfinishedWriteToLink: what a crashed mount wrote to a file with hard links is found through any name.
func TestUnfinishedWriteToLink(t *testing.T) {
	s := newCommandScript(t)
	clitest.Write(t, s.c, eggs.Root, "a", "whole")
	s.run(cli.ExitOK, "ln /a /b")
	anchor := s.attr("/a").Anchor
	w, err := s.c.Create(t.Context(), anchor, eggs.AnchorName, client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write([]byte("half"))
	require.NoError(t, err)
	require.NoError(t, w.(client.FileWriter).Save(t.Context()))
	w.(client.FileWriter).Leave()
	s.run(cli.ExitOK, "undelete --unfinished", "anchor "+anchor.String())
	s.run(cli.ExitOK, "undelete --unfinished --as half /b")
	s.run(cli.ExitOK, "cat /a /b /half", "wholewholehalf")
}
