package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// output is run for a command that must print exactly one text.
func (s commandScript) output(line, want string) {
	s.Helper()
	if code, got := runCommand(s.T, append(strings.Fields(line), s.flags...)); code != cli.ExitOK || got != want {
		s.Errorf("eggs %s: exit code %d; it printed\n%q\nwant\n%q", line, code, got, want)
	}
}

// expectSnapshots fails unless the cluster has n snapshots, and returns the newest.
func (s commandScript) expectSnapshots(n int) client.NamedSnapshot {
	s.Helper()
	all, err := s.c.NamedSnapshots(s.Context())
	if err != nil || len(all) != n {
		s.Fatalf("the snapshots are %+v, want %d; %v", all, n, err)
	}
	return all[n-1]
}

// changedTree returns a script in which /t has changed in all ways since its snapshot s.
func changedTree(t *testing.T) commandScript {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /t/d/e /t/gone")
	for _, p := range []string{"/t/d/e/f", "/t/gone/g", "/t/mode", "/t/text", "/t/type"} {
		clitest.Write(t, s.c, s.attr(filepath.Dir(p)).ID, filepath.Base(p), "old")
	}
	for _, line := range []string{
		"snapshot make /t s", "mv /t/d /t/moved", "rm -r /t/gone /t/type", "mkdir /t/type", "chmod 600 /t/mode",
	} {
		s.run(cli.ExitOK, line)
	}
	clitest.Write(t, s.c, s.attr("/t").ID, "text", "new")
	clitest.Write(t, s.c, s.attr("/t").ID, "x\n\xff", "new")
	return s
}

// TestSnapshotDiff: the three forms of output keep any name, and the temporary snapshot is removed.
func TestSnapshotDiff(t *testing.T) {
	needs.Time(t)
	s := changedTree(t)
	s.output("snapshot diff /t s", `removed     gone/
removed     gone/g
attributes  mode
renamed     d/ -> moved/
modified    text
removed     type
added       type/
added       $'x\n\377'
`)
	s.expectSnapshots(1)
	s.run(cli.ExitOK, "snapshot make / now")
	s.output("snapshot diff -0 /t s now", "d/e/f\x00gone/g\x00mode\x00moved/e/f\x00text\x00type\x00x\n\xff\x00")
	s.output("snapshot diff -0 --dirs --only added,renamed /t s now",
		"moved\x00moved/e\x00moved/e/f\x00type\x00x\n\xff\x00")
	s.output("snapshot diff /t/gone s", "removed     ./\nremoved     g\n")
	s.output("snapshot diff /t s s -o json", "[\n]\n")
	_, out := runCommand(t, append(strings.Fields("snapshot diff /t s now -o json"), s.flags...))
	var rows []struct {
		cli.PathField
		From, To *cli.PathField
		Implied  bool
	}
	require.NoError(t, json.Unmarshal([]byte(out), &rows))
	if len(rows) != 13 || rows[0].To.Path != "moved" || rows[8].From.Path != "d/e/f" || !rows[8].Implied ||
		string(rows[12].Exact) != "x\n\xff" {
		t.Errorf("got %s", out)
	}
	s.run(cli.ExitNotFound, "snapshot diff /t no", "there is no snapshot no")
	s.run(cli.ExitNotFound, "snapshot diff /t/no s", "/t/no: does not exist")
	s.run(cli.ExitFailure, "snapshot diff /t/text s now", "/t/text: not a directory")
	s.run(cli.ExitUsage, "snapshot diff /t 1h", "must begin with a letter")
	s.run(cli.ExitUsage, "snapshot diff /t s --only new", "the kinds are added modified attributes renamed removed")
	s.run(cli.ExitUsage, "snapshot diff /t s -0 -o json", "cannot be combined")
}

// TestSnapshotRestoreInPlace restores a file, a tree and a removed root, and undoes a restore.
func TestSnapshotRestoreInPlace(t *testing.T) {
	needs.Time(t)
	s := changedTree(t)
	s.run(cli.ExitOK, "snapshot restore --dry-run /t s", "update /t/ create /t/d/ create /t/d/e/ create /t/d/e/f",
		"update /t/mode remove /t/moved/", "replace /t/text create /t/type remove /t/type/")
	s.output("snapshot restore --dry-run /t/d/e/f s -o json", "[\n  {\"action\":\"create\",\"path\":\"/t/d/e/f\"}\n]\n")
	s.run(cli.ExitNotFound, "snapshot restore /t/moved s", "/t/moved: does not exist: it is not in the snapshot s")
	s.run(cli.ExitOK, "ln -s /t/moved /t/gone")
	s.run(cli.ExitFailure, "snapshot restore /t/gone/g s", "/t/gone: not a directory: restore this path itself")
	s.expectSnapshots(1)

	s.run(cli.ExitOK, "snapshot restore /t/d/e/f s", "1 created")
	s.run(cli.ExitOK, "snapshot restore /t s -o json", `"replaced": 1`, `"before": "before-restore-`)
	before := s.expectSnapshots(2)
	if before.Expires == 0 {
		t.Errorf("%+v does not expire", before)
	}
	s.output("cat /t/d/e/f /t/gone/g /t/text /t/type", "oldoldoldold")
	s.run(cli.ExitOK, "snapshot restore /t s", "/t is as in s already")
	s.expectSnapshots(2)
	s.run(cli.ExitOK, "snapshot restore /t "+before.Name)
	s.output("cat /t/text /t/moved/e/f", "newold")

	s.run(cli.ExitOK, "rm -r /t")
	s.run(cli.ExitOK, "snapshot restore /t s", "8 created")
	s.output("ls /t", "d\ngone\nmode\ntext\ntype\n")
}

// TestSnapshotRestoreElsewhere: --to can be repeated and can lie within the source, but overwrites nothing.
func TestSnapshotRestoreElsewhere(t *testing.T) {
	s := changedTree(t)
	s.run(cli.ExitOK, "snapshot restore --to /t/copy /t s", "9 created")
	s.run(cli.ExitOK, "rm /t/copy/text")
	s.run(cli.ExitOK, "snapshot restore --to /t/copy /t s", "1 created, 0 replaced")
	s.run(cli.ExitOK, "snapshot restore --to /t/copy /t/d/e/f s", "/t/copy/f: 1 created")
	s.run(cli.ExitFailure, "snapshot restore --to /t/copy /t s", "/t/copy/f: exists already: --to changes and removes no")
	s.run(cli.ExitFailure, "snapshot restore --to /t /t/text s", "/t/text: exists already")
	s.run(cli.ExitFailure, "snapshot restore --to /t/text /t s", "/t/text: not a directory")
	s.run(cli.ExitNotFound, "snapshot restore --to /no/copy /t s", "/no: does not exist")
	s.run(cli.ExitUsage, "snapshot restore --to= /t s", "must not be empty")
	s.output("cat /t/text /t/copy/text /t/copy/f", "newoldold")
	s.expectSnapshots(1)
}

// TestSnapshotRestoreVolumes: a tenant restores its whole volume, and the operator's restore does not empty a new one.
func TestSnapshotRestoreVolumes(t *testing.T) {
	needs.Time(t)
	s, key := newCommandScript(t), filepath.Join(t.TempDir(), "ann.key")
	ann := s
	ann.flags = []string{s.flags[0], s.flags[1], "--key-file", key}
	for _, line := range []string{
		"snapshot make / empty", "volume make /ann", "key make --role client ann --volume /ann -o " + key,
	} {
		s.run(cli.ExitOK, line)
	}
	clitest.Write(t, s.c, s.attr("/ann").ID, "f", "text")
	for _, line := range []string{"snapshot make / s", "mv /f /g", "snapshot restore / s", "snapshot list --size"} {
		ann.run(cli.ExitOK, line)
	}
	ann.output("snapshot diff / s", "modified    f\n")
	s.run(cli.ExitPartly, "snapshot restore / empty", "/ann: permission denied: it is a volume", "1 failed")
	ann.output("cat /f", "text")

	// At the key's limit nothing is restored. Concurrent requests share an epoch.
	c, err := client.Open(t.Context(), client.Config{Addrs: s.flags[1:2], KeyFile: key})
	require.NoError(t, err)
	defer c.Close()
	var group errgroup.Group
	for i := range 62 {
		group.Go(func() error {
			_, err := c.MakeSnapshot(t.Context(), c.Root(), fmt.Sprint("n", i), client.SnapshotOptions{})
			return err
		})
	}
	require.NoError(t, group.Wait())
	ann.run(cli.ExitOK, "rm /f")
	ann.run(cli.ExitFailure, "snapshot restore / s", "/: nothing is restored, since no snapshot of the present", "64")
	ann.run(cli.ExitNotFound, "cat /f")
}

// TestSnapshotSize: a file that two snapshots have counts only when both are removed.
func TestSnapshotSize(t *testing.T) {
	s := changedTree(t)
	s.run(cli.ExitOK, "snapshot make /t u")
	s.run(cli.ExitOK, "rm /t/mode")
	s.run(cli.ExitOK, "snapshot list --size /t", "NAME SIZE CREATED", " s 9 B ", " u 0 B ")
	s.run(cli.ExitOK, "snapshot list --size -o json", `"exclusive": { "files": 3, "bytes": 9 }`)
	s.output("snapshot remove --dry-run /t s", "removing 1 snapshot would free at most 9 B in 3 files\n")
	s.run(cli.ExitOK, "snapshot remove --dry-run /t s u -o json", `"files": 4, "bytes": 12`)
	s.run(cli.ExitNotFound, "snapshot remove --dry-run /t s no")
	s.run(cli.ExitOK, "rm -r /t")
	s.run(cli.ExitOK, "snapshot remove --dry-run /t s u", "21 B in 7 files")
	s.expectSnapshots(2)
}

// TestRestoreKeepsSchedules: a restore undeletes the root, names a schedule that it cannot resume, and takes no snapshot
// of the parent of a missing path.
func TestRestoreKeepsSchedules(t *testing.T) {
	s := newCommandScript(t)
	for _, line := range []string{
		"mkdir -p /t/sub/x", "snapshot make /t s", "rm -r /t/sub/x", "snapshot restore /t/sub/x s",
	} {
		s.run(cli.ExitOK, line)
	}
	s.expectSnapshots(1)
	root := s.attr("/t").ID
	s.run(cli.ExitOK, "snapshot schedule /t/sub weekly=1")
	s.run(cli.ExitOK, "rm -r /t")
	s.run(cli.ExitOK, "snapshot restore /t s", "the schedule of the removed directory /t/sub is suspended")
	if s.attr("/t").ID != root {
		t.Error("the snapshot's root is a new directory")
	}
}

// TestRestoreCompletesPolicies: another directory at the same path gets the policies of the snapshot's.
func TestRestoreCompletesPolicies(t *testing.T) {
	s := newCommandScript(t)
	for _, line := range []string{
		"mkdir -p /t/d", "policy set /t/d snapshot=30d versions=deletable quota=1M", "snapshot make /t s", "rm -r /t/d",
		"mkdir /t/d", "policy set /t/d snapshot=0 files=changeable", "snapshot restore /t s",
	} {
		s.run(cli.ExitOK, line)
	}
	if p := s.attr("/t/d").Policies; p.GetSnapshot().GetKeepForNs() == 0 || p.GetVersions() == nil ||
		p.GetQuota() == nil || p.GetFiles() != nil {
		t.Errorf("the directory has %v", p)
	}
}
