package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/internal/testing/require"
)

// TestPathOnMount: undelete took the path that rm had been given on a mount, and only said that nothing is kept.
func TestPathOnMount(t *testing.T) {
	s, dir := newCommandScript(t), t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("local", nil, 0o600))
	defer func(was string) { cli.MountTable = was }(cli.MountTable)
	cli.MountTable = filepath.Join(t.TempDir(), "mountinfo")
	table := fmt.Sprintf("2 1 0:9 / %s rw - fuse.eggsfs %s/home rw\n", dir, s.flags[1])
	require.NoError(t, os.WriteFile(cli.MountTable, []byte(table), 0o600))
	s.run(cli.ExitOK, "mkdir /home")
	s.run(cli.ExitOK, "snapshot make /home a")
	s.run(cli.ExitNotFound, "cat "+dir+"/.snapshot/1h/f", "it is --at 1h /home/f")
	s.run(cli.ExitNotFound, "undelete "+dir+"/f", "/f: not a path in the cluster")
	s.run(cli.ExitNotFound, "rm -f "+dir+"/f", "it is /home/f")
	noHint := func(line string) {
		if _, out := runCommand(t, append(strings.Fields(line), s.flags...)); strings.Contains(out, "the mount") {
			t.Errorf("eggs %s printed\n%s", line, out)
		}
	}
	noHint("put " + dir + "/local /no/x")
	noHint("get /no " + dir + "/x")
	noHint("ln -s " + dir + "/x /link")
	noHint("snapshot remove /home b")
	way := "eggs mkdir -p " + filepath.Dir(dir) + " && eggs mkdir " + dir
	s.run(cli.ExitNotFound, "mkdir -p "+dir+"/d", "it is /home/d", way)
	s.run(cli.ExitNotFound, "ls /"+strings.Split(dir, "/")[1])
	for line := range strings.SplitSeq(way, " && ") {
		s.run(cli.ExitOK, strings.TrimPrefix(line, "eggs "))
	}
	s.run(cli.ExitOK, "rm -r "+dir)
	s.run(cli.ExitOK, "mkdir "+dir, "note:", "it is /home")
	s.run(cli.ExitNotFound, "cat "+dir+"/f", "it is /home/f")
	noHint("mkdir " + dir + "/e")
	noHint("cat " + dir + "/e")

	// A tree that has the path of a mount can be restored.
	s.run(cli.ExitOK, "put local "+dir+"/e/f")
	s.run(cli.ExitOK, "snapshot make / before")
	s.run(cli.ExitOK, "rm -r "+dir)
	s.run(cli.ExitOK, "ls --at before "+dir+"/e", "f")
	s.run(cli.ExitNotFound, "snapshot restore /home a --to "+dir+"/e/x", "not a path in the cluster")
	s.run(cli.ExitOK, "undelete -r "+dir+"/e")
	s.run(cli.ExitOK, "stat "+dir+"/e/f")
}

// TestMountHint: the mount and the command may differ in cluster and in the root of their keys.
func TestMountHint(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "volume make /ann")
	s.run(cli.ExitOK, "volume make /secret")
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
		r := cli.Resolver{Client: x.c, Own: nodeaddr.ClusterOf(x.c.Routes(), []string{own})}
		got := r.Hint(t.Context(), "/m/f", mountpath.Location{
			Mountpoint: "/m", Addresses: x.source, Base: x.base, BaseInode: s.attr(x.mounted).ID.Ino(), Below: "/f",
		})
		if got != "/m/f is on the mount /m"+x.want {
			t.Errorf("got %q, want the end %q", got, x.want)
		}
	}
}
