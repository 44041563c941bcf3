package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// withNewKey returns the script of a new key that 'eggs key make' creates with some flags.
func (s commandScript) withNewKey(name, flags string) commandScript {
	key := filepath.Join(s.TempDir(), name)
	s.run(cli.ExitOK, "key make -o "+key+" "+flags+" "+name)
	s.flags = []string{s.flags[0], s.flags[1], "--key-file", key}
	return s
}

// idPath returns the unambiguous name of the directory that is at a path now.
func (s commandScript) idPath(p string) string { return client.SnapshotRoot{ID: s.attr(p).ID}.IDPath() }

// TestSnapshotCommands follows snapshots and a schedule through their lives, with each kind of key. Refusals name the
// path and the cause.
func TestSnapshotCommands(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "snapshot list -o json", `"snapshots": [], "schedules": []`)
	s.run(cli.ExitOK, "mkdir /d /d/sub /d2")
	s.run(cli.ExitOK, "ln -s .. /d/up")
	s.run(cli.ExitNotFound, "snapshot list /no", "/no: does not exist")
	s.run(cli.ExitNotFound, "snapshot make /no a", "/no: does not exist")
	s.run(cli.ExitUsage, "snapshot make /d 1h", `bad snapshot name "1h": it must begin with a letter`)
	s.run(cli.ExitUsage, "snapshot make --expire 0 /d a", "must be a positive duration")
	s.run(cli.ExitFailure, "snapshot make /d daily-20260101-0000", "/d: daily-20260101-0000: names of this form are")
	s.run(cli.ExitOK, "snapshot make --expire 7d -o json /d a", `"name": "a", "path": "/d"`, `"expires"`)
	s.run(cli.ExitFailure, "snapshot make /d a", "eggs: /d: a: the directory already has a snapshot of this name")
	s.run(cli.ExitOK, "snapshot hold /d a")
	s.run(cli.ExitPermission, "snapshot remove /d a", "eggs: /d: a: the snapshot is held")
	for _, dir := range []string{"", "/d", "/d/sub", "/d/gone", "/d/up/d"} {
		s.run(cli.ExitOK, "snapshot list "+dir, "held (cluster) /d")
	}
	s.run(cli.ExitOK, "snapshot list /d2", "there are no named snapshots")
	s.run(cli.ExitOK, "snapshot hold --undo /d a")
	for _, dir := range []string{"/d/sub", "/d/gone", "/d/up"} {
		s.run(cli.ExitNotFound, "snapshot remove "+dir+" a", "the snapshot a belongs to /d, not to this directory")
	}

	ann, reader := s.withNewKey("ann", "--role client"), s.withNewKey("bob", "--role reader")
	ann.run(cli.ExitOK, "snapshot make /d mine")
	ann.run(cli.ExitPermission, "snapshot remove /d a", "/d: a: the snapshot belongs to the cluster key")
	ann.run(cli.ExitPermission, "snapshot schedule /d daily=1", "eggs: /d: ")
	reader.run(cli.ExitOK, "snapshot list", "- - ann /d")
	reader.run(cli.ExitOK, "ls --at mine /d", "sub up")
	reader.run(cli.ExitPermission, "snapshot make /d b", "eggs: /d: ")
	ann.run(cli.ExitPartly, "snapshot remove /d mine no", "mine of /d is removed", "/d: there is no snapshot no")

	s.run(cli.ExitOK, "volume make /d/v")
	s.run(cli.ExitOK, "snapshot make /d outer")
	tenant := s.withNewKey("tenant", "--role client --volume /d/v")
	tenant.run(cli.ExitOK, "mkdir /x /x/y")
	tenant.run(cli.ExitOK, "snapshot make /x a")
	tenant.run(cli.ExitOK, "snapshot make / whole")
	tenant.run(cli.ExitOK, "rm -r /x")
	tenant.run(cli.ExitOK, "snapshot list", "DIRECTORY whole", "tenant / a", "tenant /x (removed")
	tenant.run(cli.ExitOK, "ls --at a /x", "y")
	tenant.run(cli.ExitOK, "ls --at whole /../x", "y")
	tenant.run(cli.ExitNotFound, "ls --at outer /", "/: there is no snapshot outer")
	tenant.run(cli.ExitOK, "snapshot remove /x a")

	s.run(cli.ExitUsage, "snapshot schedule /d daily=0", "at least 1")
	s.run(cli.ExitUsage, "snapshot schedule /d daily=1 none", "or only none")
	s.run(cli.ExitUsage, "snapshot schedule /d daily=1 daily=2", "given twice")
	s.run(cli.ExitFailure, "snapshot schedule /d daily=513", "/d: the schedule keeps 513 snapshots, and the limit is 512")
	s.run(cli.ExitOK, "snapshot schedule /d weekly=8 daily=30")
	s.run(cli.ExitOK, "snapshot list /d", "SCHEDULE LAST NEXT DIRECTORY daily=30", "weekly=8")
	s.run(cli.ExitNotFound, "snapshot schedule /d/sub none", "/d/sub: the directory has no schedule")
	s.run(cli.ExitOK, "snapshot schedule /d none", "existing snapshots stay")
}

// TestSnapshotOfDisplacedDirectory: whatever a client does to the path of a root, its snapshots and its schedule can
// be found and managed.
func TestSnapshotOfDisplacedDirectory(t *testing.T) {
	s := newCommandScript(t)
	fsys := eggsfs.New(s.c)
	create := func(text string) string {
		require.NoError(t, errors.Join(fsys.MkdirAll("p/d", 0o755), fsys.WriteFile("p/d/f", []byte(text), 0o644)))
		s.run(cli.ExitOK, "snapshot make /p/d a")
		s.run(cli.ExitOK, "snapshot schedule /p/d weekly=1")
		return s.idPath("/p/d")
	}
	first := create("first")
	s.run(cli.ExitOK, "mv /p /q")
	s.run(cli.ExitOK, "cat --at a /q/d/f", "first")
	s.run(cli.ExitNotFound, "cat --at a /p/d/f", `"/q/d" has one`)
	s.run(cli.ExitOK, "mv /q /p")
	s.run(cli.ExitOK, "rm -r /p")
	s.run(cli.ExitPermission, "gc --now --yes /p", "the snapshot ", "named snapshots retain some of it")
	s.run(cli.ExitOK, "snapshot list /p", "/p/d (removed, "+first+")", "suspended")
	s.run(cli.ExitOK, "ln -s elsewhere /p")
	s.run(cli.ExitOK, "cat --at a /p/d/f", "first")
	s.run(cli.ExitOK, "rm /p")

	second := create("second")
	for _, line := range []string{"cat --at a /p/d/f", "snapshot remove /p/d a", "snapshot schedule /p/d none"} {
		s.run(cli.ExitFailure, line, first+" (removed", second+" (existing")
	}
	s.run(cli.ExitOK, "cat --at a "+first+"/f "+second+"/f", "firstsecond")
	s.run(cli.ExitOK, "snapshot hold "+first+" a")
	s.run(cli.ExitOK, "snapshot remove "+second+" a")
	s.run(cli.ExitOK, "snapshot schedule "+first+" none")
	s.run(cli.ExitOK, "snapshot hold --undo /p/d a")
	s.run(cli.ExitOK, "snapshot remove /p/d a")
	s.run(cli.ExitOK, "rm -r /p")
	s.run(cli.ExitOK, "snapshot schedule /p/d none")
}

// TestReadAtSnapshot: the reading commands take a name, and symlinks keep their meaning but never lead out.
func TestReadAtSnapshot(t *testing.T) {
	s, local := newCommandScript(t), t.TempDir()
	fsys := eggsfs.New(s.c)
	require.NoError(t, errors.Join(
		fsys.MkdirAll("p/d/sub", 0o755), fsys.Mkdir("other", 0o755), fsys.WriteFile("other/f", []byte("x"), 0o644),
		fsys.WriteFile("p/d/sub/f", []byte("old"), 0o640), fsys.Link("p/d/sub/f", "p/d/sub/g"),
		fsys.Symlink("/p/d/sub", "p/d/abs"), fsys.Symlink("../d/sub/f", "p/d/rel"), fsys.Symlink("p/d", "alias"),
		fsys.Symlink("/alias/sub", "p/d/back"), fsys.Symlink("/other", "p/d/out"),
	))
	s.run(cli.ExitOK, "snapshot make /p/d a")
	s.run(cli.ExitOK, "snapshot make /other a")
	require.NoError(t, errors.Join(fsys.RemoveAll("p/d/sub"), fsys.Symlink("/other", "p/d/sub")))
	s.run(cli.ExitOK, "cat --at a /p/d/sub/f /p/d/abs/f /p/d/rel /alias/back/g /p/d/abs/../rel /other/f", "oldoldoldoldoldx")
	s.run(cli.ExitNotFound, "cat --at a /p/d/out/f", `/p/d/out/f: does not exist: it leads out of the snapshot a of "/p/d"`)
	s.run(cli.ExitNotFound, "get -r --at a /p/d/out "+local, "it leads out of the snapshot")
	s.run(cli.ExitNotFound, "ls --at a /p", "/p: there is no snapshot a of it or of a directory above it")
	s.run(cli.ExitOK, "ls --at a /alias", "abs back out rel sub")
	s.run(cli.ExitOK, "stat --at a /p/d/sub/f /p/d", "links 2 ", "mode 0640", "size 3")
	s.run(cli.ExitOK, "find /p/d /other -at a -name g", "/p/d/sub/g")
	s.run(cli.ExitUsage, "ls --at a/b /p", "bad snapshot name")
	s.run(cli.ExitUsage, "undelete --at a /p/d/sub", "use 'eggs snapshot restore PATH NAME'")
	s.run(cli.ExitFailure, "get --at a /p/d/rel /other/f "+local, "are in different snapshots")

	s.run(cli.ExitOK, "get -r --at a --preserve --verify /p/d/sub "+local)
	f, err := os.Stat(filepath.Join(local, "sub/f"))
	require.NoError(t, err)
	if g, err := os.Stat(filepath.Join(local, "sub/g")); err != nil || !os.SameFile(f, g) {
		t.Errorf("get has separated the hard links: %v", err)
	}
	s.run(cli.ExitOK, "cp -r --at a --preserve --verify /p/d /p/d/copy")
	s.run(cli.ExitOK, "stat /p/d/copy/sub/f", "links 2 ", "size 3")
	s.run(cli.ExitOK, "cp --at a /other/f /other/f")
	s.run(cli.ExitOK, "cp --at 0s /other/f /g")
	s.run(cli.ExitOK, "cat /p/d/copy/sub/g /g", "oldx")
}
