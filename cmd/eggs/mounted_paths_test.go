package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/internal/testing/require"
)

// TestPathOnMount: undelete took the path that rm had been given on a mount, and only said that nothing is kept.
func TestPathOnMount(t *testing.T) {
	s, dir := newCommandScript(t), t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("local", nil, 0o600))
	defer func(was string) { mountTable = was }(mountTable)
	mountTable = filepath.Join(t.TempDir(), "mountinfo")
	table := fmt.Sprintf("2 1 0:9 / %s rw - fuse.eggsfs %s/home rw\n", dir, s.flags[1])
	require.NoError(t, os.WriteFile(mountTable, []byte(table), 0o600))
	s.run(exitOK, "mkdir /home")
	s.run(exitOK, "snapshot make /home a")
	for _, line := range []string{
		"undelete P", "undelete --unfinished P", "ls P", "ls --at a P", "cat P", "stat P", "du P", "df P", "find P",
		"rm P", "mkdir P", "mv P /x", "mv /home P", "cp P /x", "ln P /x", "get P x", "put local P", "chmod 600 P",
		"chown 1 P", "snapshots P", "policy get P", "policy set P snapshot=1d", "gc P", "gc --now P", "explain P",
		"locks P", "snapshot make P b", "snapshot list P", "snapshot remove P a", "snapshot schedule P daily=1",
		"snapshot diff P a", "snapshot restore --to P /home a", "volume make P", "volume remove P", "mirror promote P",
	} {
		for _, p := range []string{dir + "/d/f", "d/f"} {
			code, out := runCommand(t, append(strings.Fields(strings.Replace(line, "P", p, 1)), s.flags...))
			if code == exitOK || !strings.HasSuffix(out, "it is /home/d/f\n") {
				t.Errorf("eggs %s with %s: exit code %d; it printed\n%s", line, p, code, out)
			}
		}
	}
	s.run(exitNotFound, "cat "+dir+"/.snapshot/1h/f", "it is --at 1h /home/f")
	s.run(exitNotFound, "undelete "+dir+"/f", "/f: not a path in the cluster")
	s.run(exitOK, "rm -f "+dir+"/f", "it is /home/f")
	noHint := func(line string) {
		if _, out := runCommand(t, append(strings.Fields(line), s.flags...)); strings.Contains(out, "the mount") {
			t.Errorf("eggs %s printed\n%s", line, out)
		}
	}
	noHint("put " + dir + "/local /no/x")
	noHint("get /no " + dir + "/x")
	noHint("ln -s " + dir + "/x /link")
	noHint("snapshot remove /home b")
	s.run(exitOK, "mkdir -p "+dir+"/d", "it is /home/d")
	noHint("mkdir " + dir + "/e")
	noHint("cat " + dir + "/e")
}

// TestMountHint: the mount and the command may differ in cluster and in the root of their keys.
func TestMountHint(t *testing.T) {
	s := newCommandScript(t)
	s.run(exitOK, "volume make /ann")
	s.run(exitOK, "volume make /secret")
	own, key := s.flags[1], s.withNewKey("ann", "--role client --volume /ann").flags[3]
	ann, err := client.Open(t.Context(), client.Config{Addrs: []string{own}, KeyFile: key})
	require.NoError(t, err)
	defer ann.Close()
	for _, x := range []struct {
		c                           *client.Client
		source, base, mounted, want string
	}{
		{s.c, own, "/", "/", "; in the cluster it is /f"},
		{s.c, own, "/", "/ann", "; in the cluster it is /ann/f"},
		{ann, own, "/ann", "/ann", "; in the cluster it is /f"},
		{ann, own, "/", "/secret", " of " + own + "; with that mount's key it is /f"},
		{s.c, "no:address", "/", "/ann", "; if that is of this cluster, it is /ann/f"},
		{s.c, "127.0.0.1:1", "/d", "/ann", " of another cluster; with --cluster 127.0.0.1:1 it is /d/f"},
	} {
		got := mountHint(t.Context(), x.c, own, "/m/f", mountpath.Location{
			Mountpoint: "/m", Addresses: x.source, Base: x.base, BaseInode: s.attr(x.mounted).ID.Ino(), Below: "/f",
		})
		if got != "/m/f is on the mount /m"+x.want {
			t.Errorf("got %q, want the end %q", got, x.want)
		}
	}
}
