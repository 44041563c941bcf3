package main

import "testing"

// TestSurplusNames: --verify passed a copy with names that its source had lost, and nothing could remove them.
func TestSurplusNames(t *testing.T) {
	s := newCommandScript(t)
	s.run(exitOK, "mkdir /src /src/d /dst /dst/d /dst/d/old /empty /more /more/m")
	write(t, s.c, s.attr("/dst/d/old").ID, "f", "")
	s.run(exitOK, "cp -r --verify /src/. /dst", "warning: /dst/d/old: only the destination has it", "has 1 name that")
	write(t, s.c, s.attr("/src").ID, "new", "")
	s.output("-q cp -r --delete --dry-run /src/. /dst", "/dst/d/old/f\n/dst/d/old\n")
	s.run(exitOK, "cp -r --delete --dry-run -o json /src/. /dst", `"path":"/dst/d/old/f"`)
	s.run(exitNotFound, "stat /dst/new")

	s.run(exitUsage, "put -r --dry-run a /dst", "--dry-run needs --delete")
	s.run(exitUsage, "get --delete /src a", "needs -r")
	s.run(exitUsage, "cp -r --delete /src/. /more/. /dst", "exactly one source")
	s.run(exitUsage, "cp -rn --delete /src/. /dst", "keeps existing files")
	s.run(exitFailure, "cp -r --delete /empty/. /dst", "the source is empty")
	s.run(exitFailure, "cp -r --delete /src/new /dst", "not a directory")
	s.run(exitNotFound, "cp -r --delete /missing/. /dst")
	s.run(exitOK, "cp -r --delete /more /dst") // concerns only /dst/more
	s.run(exitOK, "cp -r --delete --verify /src/. /dst", "removed 4 names")
}

// TestDeleteLeavesAlone: --delete removes neither its own source, nor a volume, nor the accounts of a gateway.
func TestDeleteLeavesAlone(t *testing.T) {
	s := newCommandScript(t)
	s.run(exitOK, "mkdir /dst /dst/src /dst/src/d /dst/.eggss3 /dst/.eggss3/d")
	s.run(exitOK, "volume make /dst/v")
	s.run(exitOK, "mkdir /dst/v/d")
	s.run(exitPartly, "cp -r --delete --verify /dst/src/. /dst",
		"it is the source of the copy", "it is a volume", "S3 gateway", "/dst/v: only the destination has it, despite")
	s.run(exitOK, "mkdir /dst/src/src")
	s.run(exitPartly, "cp -r --delete /dst/src/. /dst", "it is the source of the copy")
	s.run(exitOK, "stat /dst/src/d /dst/v/d /dst/.eggss3/d")
}
