package main

import (
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/require"
)

// TestUndoRemoval: undelete printed "by -" for a program that it does not know. snapshot restore refused --yes, which
// the manual recommends for scripts, and advised a gc without a path.
func TestUndoRemoval(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /d")
	s.run(cli.ExitOK, "snapshot make /d empty")
	dir := s.attr("/d").ID
	clitest.Write(t, s.c, dir, "f", "text")
	require.NoError(t, s.c.Unlink(t.Context(), dir, "f", 0))
	s.run(cli.ExitOK, "undelete -r /d", "Z had 1 entry")
	s.run(cli.ExitOK, "snapshot restore --yes /d empty", "1 removed", "run 'eggs gc --now /d'")
}
