package main

import (
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
)

// TestSurplusNames: --verify passed a copy with names that its source had lost, and nothing could remove them.
func TestSurplusNames(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /src /src/d /dst /dst/d /dst/d/old /empty /more /more/m")
	clitest.Write(t, s.c, s.attr("/dst/d/old").ID, "f", "")
	s.run(cli.ExitOK, "cp -r --verify /src/. /dst", "warning: /dst/d/old: only the destination has it", "has 1 name that")
	clitest.Write(t, s.c, s.attr("/src").ID, "new", "")
	s.output("-q cp -r --delete --dry-run /src/. /dst", "/dst/d/old/f\n/dst/d/old\n")
	s.run(cli.ExitOK, "cp -r --delete --dry-run -o json /src/. /dst", `"path":"/dst/d/old/f"`)
	s.run(cli.ExitNotFound, "stat /dst/new")

	s.run(cli.ExitUsage, "put -r --dry-run a /dst", "--dry-run needs --delete")
	s.run(cli.ExitUsage, "get --delete /src a", "needs -r")
	s.run(cli.ExitUsage, "cp -r --delete /src/. /more/. /dst", "exactly one source")
	s.run(cli.ExitUsage, "cp -rn --delete /src/. /dst", "keeps existing files")
	s.run(cli.ExitFailure, "cp -r --delete /empty/. /dst", "the source is empty")
	s.run(cli.ExitFailure, "cp -r --delete /src/new /dst", "not a directory")
	s.run(cli.ExitNotFound, "cp -r --delete /missing/. /dst")
	s.run(cli.ExitOK, "cp -r --delete /more /dst") // concerns only /dst/more
	s.run(cli.ExitOK, "cp -r --delete --verify /src/. /dst", "removed 4 names")
}

// TestDeleteLeavesAlone: --delete removes neither its own source, nor a volume, nor the accounts of a gateway.
func TestDeleteLeavesAlone(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /dst /dst/src /dst/src/d /dst/.eggss3 /dst/.eggss3/d")
	s.run(cli.ExitOK, "volume make /dst/v")
	s.run(cli.ExitOK, "mkdir /dst/v/d")
	s.run(cli.ExitPartly, "cp -r --delete --verify /dst/src/. /dst",
		"it is the source of the copy", "it is a volume", "S3 gateway", "/dst/v: only the destination has it, despite")
	s.run(cli.ExitOK, "mkdir /dst/src/src")
	s.run(cli.ExitPartly, "cp -r --delete /dst/src/. /dst", "it is the source of the copy")
	s.run(cli.ExitOK, "stat /dst/src/d /dst/v/d /dst/.eggss3/d")
}
