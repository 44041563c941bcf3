package main

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestDuRetained: 'gc --now' announced the files of snapshots as lost, and no command showed where they were.
func TestDuRetained(t *testing.T) {
	s := newCommandScript(t)
	home, data := memcluster.Mkdir(t, s.c, eggs.Root, "home"), memcluster.Mkdir(t, s.c, eggs.Root, "data")
	for range 3 {
		memcluster.Put(t, s.c, home, "checkpoint", 100)
	}
	memcluster.Put(t, s.c, memcluster.Mkdir(t, s.c, data, "old"), "f", 50)
	for _, line := range []string{"snapshot make /data one", "snapshot make /data two", "rm -r /data/old"} {
		s.run(cli.ExitOK, line)
	}
	s.run(cli.ExitOK, "du --retained", "IN SNAPSHOTS PATH 0 B 0 B 50 B /data 100 B 200 B 0 B /home 100 B 200 B 50 B /")
	s.run(cli.ExitOK, "du --retained /data/old /home/checkpoint", "PATH 0 B 0 B 50 B /data/old 100 B 200 B 0 B /home/ch")
	s.run(cli.ExitOK, "du --retained -s -o json", `"bytes": 100, "deleted": { "files": 2, "bytes": 200 }`, `"nameless"`)
	s.run(cli.ExitOK, "snapshot list --size", "50 B 1 2 (total)")
	s.run(cli.ExitNotFound, "du --retained /never")
	s.run(cli.ExitNotFound, "du --by owner /data/old")
	s.run(cli.ExitPermission, "gc --now --yes / /home", "keep 50 B in 1 file 2 deleted or replaced files, 200 B can't be")
	s.run(cli.ExitPermission, "gc --now --yes /data", "the snapshot two retains")
	s.run(cli.ExitOK, "du --retained -s", "PATH 100 B 0 B 50 B /")
}

// TestPurgeSaysWhatItCounts: gc announced the loss of more than df showed in all, since versions shared their blocks.
func TestPurgeSaysWhatItCounts(t *testing.T) {
	s := newCommandScript(t)
	memcluster.Put(t, s.c, eggs.Root, "f", 2<<20)
	for range 3 {
		s.run(cli.ExitOK, "cp /f /copy")
		s.run(cli.ExitOK, "mv /copy /f")
	}
	s.run(cli.ExitOK, "df", "PATH 2.0 MiB", "0 B disks")
	s.run(cli.ExitOK, "gc --now --yes /", "6.0 MiB can't be restored after this that size counts each file and version in full")
}

func TestOwnersAndAccessTimes(t *testing.T) {
	s := newCommandScript(t)
	dir := memcluster.Mkdir(t, s.c, eggs.Root, "d")
	put := func(name string, size int, uid uint32, days int) {
		read := eggs.Time(time.Now().AddDate(0, 0, -days).UnixNano())
		change := client.SetAttr{UID: &uid, Atime: &read, Mtime: new(eggs.Time(-1))}
		_, err := s.c.SetAttr(t.Context(), memcluster.Put(t, s.c, dir, name, size), change)
		require.NoError(t, err)
	}
	put("cold", 100, 71201, 200)
	put("warm", 20, 71201, 100)
	put("other", 300, 71202, 300)
	s.run(cli.ExitOK, "mkdir /e")
	s.run(cli.ExitOK, "ln /d/other /e/link")
	s.run(cli.ExitOK, "du --by owner /d /e /d", "SIZE FILES OWNER 300 B 1 71202 120 B 2 71201")
	s.run(cli.ExitOK, "du --by owner --unread 6mo", "300 B 300 B 1 71202 120 B 100 B 2 71201")
	s.run(cli.ExitOK, "du --unread 180d", "SIZE UNREAD PATH 420 B 400 B /d 300 B 300 B /e 420 B 400 B /")
	for line, want := range map[string]string{
		"-user 71202": "/d/other", "-user 71201 -atime +180": "/d/cold", "-type f -atime -180": "/d/warm",
	} {
		_, out := runCommand(t, append(strings.Fields("find /d "+line), s.flags...))
		if !strings.Contains(out, want) || strings.Count(out, "/d") != 1 {
			t.Errorf("find %s printed %q, want only %s", line, out, want)
		}
	}
	for _, line := range []string{
		"du --unread 6m", "du --unread 0", "du --by size", "du --by owner -d 2", "du --retained --by owner",
		"find -user no-such-user", "find -user=", "find -user 1 -user 2", "find -atime +1 --at 1h",
	} {
		s.run(cli.ExitUsage, line)
	}
}

func TestVolumeSeparate(t *testing.T) {
	s := newCommandScript(t)
	memcluster.Put(t, s.c, memcluster.MakeVolume(t, s.c, eggs.Root, "team", nil), "f", 2<<20)
	s.run(cli.ExitOK, "cp /team/f /moved")
	s.run(cli.ExitOK, "rm /team/f")
	s.run(cli.ExitOK, "gc --now --yes /team", "/team still stores 2.0 MiB", "eggs volume separate /team")
	s.run(cli.ExitOK, "du --retained / /team", "2.0 MiB in 1 collected file /team still stores 2.0 MiB")
	s.run(cli.ExitOK, "volume separate -n /team", "/moved", "would count in no volume")
	s.run(cli.ExitOK, "volume separate /team -o json", `"path": "/", "files": 1, "bytes": 2097152`)
	s.run(cli.ExitOK, "volume separate /team", "stores no collected file")
	s.run(cli.ExitFailure, "volume separate /", "not the root of a volume")
}

func TestRetainedSpaceOfConfinedKey(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	s := commandScript{t, w.Client(), []string{"--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}}
	volume := memcluster.MakeVolume(t, s.c, eggs.Root, "team", nil)
	memcluster.Put(t, s.c, eggs.Root, "outside", 1)
	memcluster.Put(t, s.c, volume, "f", 10)
	memcluster.Put(t, s.c, volume, "f", 20)
	s.run(cli.ExitOK, "du --retained", "20 B 10 B 0 B /team")
	s.flags[3] = w.ConfinedKeyFile(volume)
	s.run(cli.ExitOK, "du --retained", "PATH 20 B 10 B 0 B /", "no snapshots above its volume")
}

// The files of a replica are read at its source, so they look unread here.
func TestReplicasLackReads(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "volume make /own")
	s.run(cli.ExitOK, "volume make /replica")
	_, err := mirrors.Follow(t.Context(), s.c, &wire.Mirror{Volume: uint64(s.attr("/replica").ID)})
	require.NoError(t, err)
	for _, line := range []string{"du -q --unread 30d", "find -q -atime +30"} {
		s.run(cli.ExitOK, line, "lack the reads of their sources: /replica")
	}
}
