package main

import (
	"os"
	"path/filepath"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestVolumeCommands follows a volume from its creation to its removal, with the cluster key and with its own.
func TestVolumeCommands(t *testing.T) {
	needs.Time(t)
	s, key := newCommandScript(t), filepath.Join(t.TempDir(), "ann.key")
	makeKey := "key make --role client -o " + key + " ann --volume"
	s.run(cli.ExitOK, "volume list -o json", "[]")
	s.run(cli.ExitNotFound, "volume make /t/ann", "/t: does not exist")
	s.run(cli.ExitOK, "mkdir /t")
	s.run(cli.ExitUsage, "volume make /t/ann stored=0", `stored: "0" is no limit`)
	s.run(cli.ExitOK, "volume make /t/ann quota=1MiB files=100 stored=2MiB snapshot=1h")
	s.run(cli.ExitOK, "volume make /t/bob -o json", `"path": "/t/bob"`)
	s.run(cli.ExitFailure, "volume make /t/ann", "/t/ann: exists already")
	s.run(cli.ExitFailure, "volume make /t/ann/x", "/t/ann/x: invalid: a volume cannot be inside another volume")
	s.run(cli.ExitNotFound, makeKey+" /t/no", "/t/no: does not exist: there is no such volume")
	s.run(cli.ExitFailure, makeKey+" /t", "/t: invalid: it is not the root of a volume")
	s.run(cli.ExitUsage, makeKey+"=", "must not be empty")
	s.run(cli.ExitOK, makeKey+" /t/ann")
	s.run(cli.ExitOK, "key list", "valid /t/ann")
	s.run(cli.ExitOK, "policy set /t/ann stored=3MiB")
	s.run(cli.ExitOK, "volume list", "0 B of 1.0 MiB 0 of 100 0 B of 3.0 MiB ann /t/ann 0 B 0 0 B - /t/bob")
	s.run(cli.ExitOK, "policy set /t stored=1GiB")
	s.run(cli.ExitOK, "policy get /t", "0 B of 1.0 GiB stored below /t")
	s.run(cli.ExitFailure, "policy set /t/ann snapshot=inherit", "/t/ann: invalid: the root of a volume must have")

	ann := s
	ann.flags = []string{s.flags[0], s.flags[1], "--key-file", key}
	local := filepath.Join(t.TempDir(), "f")
	require.NoError(t, os.WriteFile(local, []byte("text"), 0o600))
	for _, line := range []string{
		"mkdir /d", "put " + local + " /d", "cp -r /d /e", "ln /d/f /g", "chmod -R 700 /e", "rm -r /e", "undelete /e",
		"rm -r /e", "snapshots /", "du /", "find /", "explain -r /", "locks", "policy set /d snapshot=0",
	} {
		ann.run(cli.ExitOK, line)
	}
	ann.run(cli.ExitOK, "cat /../g", "text")
	ann.run(cli.ExitOK, "df", "quota of /")
	ann.run(cli.ExitOK, "policy get /d", "of 100 files used, 0 B of 3.0 MiB stored below /")
	ann.run(cli.ExitPermission, "policy set / snapshot=0", "cannot change the policies of its volume's root")
	ann.run(cli.ExitPermission, "policy set / stored=none")
	for _, line := range []string{"status", "gc", "transient-files", "node list", "volume list", "key list"} {
		ann.run(cli.ExitPermission, line, "concerns the whole cluster, and this key is confined to a volume")
	}

	s.run(cli.ExitFailure, "mv /t/ann/g /t/bob", wire.BetweenVolumes)
	s.run(cli.ExitFailure, "ln /t/ann/g /t/bob", "a hard link cannot be in another volume")
	s.run(cli.ExitOK, "cp /t/ann/g /t/bob")
	s.run(cli.ExitPermission, "rm -r /t/bob", "use 'eggs volume remove'")
	s.run(cli.ExitNotFound, "cat /t/bob/g")
	s.run(cli.ExitFailure, "volume remove /t/ann", "the key ann is confined to the volume: revoke it first")
	s.run(cli.ExitOK, "key revoke ann")
	s.run(cli.ExitFailure, "volume remove /t/ann", "/t/ann: directory not empty")
	s.run(cli.ExitOK, "rm -r /t/ann/d /t/ann/g")
	s.run(cli.ExitOK, "volume remove /t/ann")
	s.run(cli.ExitOK, "key list -o json", `"volume_id"`)
}

// TestVolumeRemoveWithObjectLock: the removal left a locked version where nobody could restore or release it.
func TestVolumeRemoveWithObjectLock(t *testing.T) {
	s, ctx := newCommandScript(t), t.Context()
	dir := memcluster.Mkdir(t, s.c, memcluster.MakeVolume(t, s.c, eggs.Root, "v", nil), "bucket")
	w, err := s.c.Create(ctx, dir, "held", client.CreateOptions{ObjectLock: eggs.ObjectLock{LegalHold: true}})
	require.NoError(t, err)
	_, err = w.Close(ctx)
	require.NoError(t, err)
	s.run(cli.ExitOK, "rm -r /v/bucket")
	s.run(cli.ExitPermission, "volume remove /v", `"bucket/held" has a legal hold`)
	s.run(cli.ExitOK, "volume list", "/v")
}

// TestEachFileFollowsNoSymlink: a directory is replaced by a symlink during the walk. cli.EachFile resolved each path
// again, and so visited the files that the symlink led to.
func TestEachFileFollowsNoSymlink(t *testing.T) {
	s, ctx := newCommandScript(t), t.Context()
	dirs := map[string]eggs.InodeID{}
	for _, dir := range []string{"top", "secret"} {
		dirs[dir] = memcluster.Mkdir(t, s.c, eggs.Root, dir)
		memcluster.Put(t, s.c, dirs[dir], "a", len(dir))
		memcluster.Put(t, s.c, dirs[dir], "b", len(dir))
	}
	var sizes []int64
	require.NoError(t, cli.EachFile(ctx, s.c, "/top", s.attr("/top"), func(_ string, a client.Attr) error {
		if sizes = append(sizes, a.Size); len(sizes) == 1 {
			s.run(cli.ExitOK, "mv /top /moved")
			s.run(cli.ExitOK, "ln -s /secret /top")
		}
		return nil
	}))
	if len(sizes) != 2 || sizes[1] != int64(len("top")) {
		t.Errorf("visited files of the sizes %v", sizes)
	}
}
