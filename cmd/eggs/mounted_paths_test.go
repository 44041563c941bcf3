package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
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
	s.run(exitNotFound, "cat "+dir+"/.snapshot/1h/f", "it is --at 1h /home/f")
	s.run(exitNotFound, "undelete "+dir+"/f", "/f: not a path in the cluster")
	s.run(exitNotFound, "rm -f "+dir+"/f", "it is /home/f")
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
	s.run(exitNotFound, "mkdir -p "+dir+"/d", "it is /home/d", way)
	s.run(exitNotFound, "ls /"+strings.Split(dir, "/")[1])
	for line := range strings.SplitSeq(way, " && ") {
		s.run(exitOK, strings.TrimPrefix(line, "eggs "))
	}
	s.run(exitOK, "rm -r "+dir)
	s.run(exitOK, "mkdir "+dir, "note:", "it is /home")
	s.run(exitNotFound, "cat "+dir+"/f", "it is /home/f")
	noHint("mkdir " + dir + "/e")
	noHint("cat " + dir + "/e")

	// A tree that has the path of a mount can be restored.
	s.run(exitOK, "put local "+dir+"/e/f")
	s.run(exitOK, "snapshot make / before")
	s.run(exitOK, "rm -r "+dir)
	s.run(exitOK, "ls --at before "+dir+"/e", "f")
	s.run(exitNotFound, "snapshot restore /home a --to "+dir+"/e/x", "not a path in the cluster")
	s.run(exitOK, "undelete -r "+dir+"/e")
	s.run(exitOK, "stat "+dir+"/e/f")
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
		r := resolver{c: x.c, own: nodeaddr.ClusterOf(x.c.Routes(), []string{own})}
		got := r.hint(t.Context(), "/m/f", mountpath.Location{
			Mountpoint: "/m", Addresses: x.source, Base: x.base, BaseInode: s.attr(x.mounted).ID.Ino(), Below: "/f",
		})
		if got != "/m/f is on the mount /m"+x.want {
			t.Errorf("got %q, want the end %q", got, x.want)
		}
	}
}
