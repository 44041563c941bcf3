package main

import (
	"context"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/testing/require"
)

// TestSnapshotsWho: a path leads to whoever removed or moved it, or a directory above it.
func TestSnapshotsWho(t *testing.T) {
	s := newCommandScript(t)
	as := func(uid uint32, program string) context.Context {
		return actor.With(t.Context(), actor.Actor{UID: uid, HasUID: true, Program: program, Job: "47"})
	}
	s.run(cli.ExitOK, "mkdir /p /p/run")
	p, run := s.attr("/p").ID, s.attr("/p/run").ID
	clitest.Write(t, s.c, run, "f", "1")
	require.NoError(t, s.c.Rename(as(1, "mv"), p, "run", p, "old", false))
	s.run(cli.ExitOK, "snapshots --who /p/run/f", "STATE WHEN KEY", "PATH elsewhere", " 1 mv 47 /p/run/")

	require.NoError(t, s.c.Unlink(as(2, "r\tm\n"), run, "f", 0))
	require.NoError(t, s.c.Rmdir(as(3, "rmdir"), p, "old"))
	s.run(cli.ExitOK, "snapshots --who /p/old/f", " 3 rmdir 47 /p/old/ deleted", `r\tm\n`, "(cluster key)")
	s.run(cli.ExitOK, "snapshots --who /p/run", "PATH elsewhere")
	s.run(cli.ExitOK, "snapshots --who -o json /p", `"uid": 3, "program": "rmdir", "job": "47"`)

	s.run(cli.ExitOK, "undelete -r /p/old")
	s.run(cli.ExitOK, "snapshots --who /p/old", " 3 rmdir 47 /p/old/")
}
