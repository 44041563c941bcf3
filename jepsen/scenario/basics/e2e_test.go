package basics

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// tree copies some hundred real files into a mount. `make long SUITE=e2e` copies larger trees, which takes minutes.
func tree(t *testing.T, mnt string) string {
	t.Helper()
	src := t.TempDir()
	// Go's own sources are on every machine that runs this.
	scenario.Sh(t, `cp -a "$(go env GOROOT)"/src/{encoding,os} %[1]s/
		head -c 34000000 /dev/urandom >%[1]s/big; : >%[1]s/empty; ln -s big %[1]s/link
		head -c 300000 /dev/urandom >%[1]s/encoding/gob/coded
		test $(find %[1]s -type f | wc -l) -gt 300`, src)
	scenario.Sh(t, "cp -a %s %s/tree", src, mnt)
	return src
}

// same fails unless two trees are identical, including modes, owners, times and symlinks.
func same(t *testing.T, src, copied string) {
	t.Helper()
	list := `cd %s && find . -printf '%%P %%y %%m %%U:%%G %%l %%s %%T@\n' | sed -E 's/^(.* d .*) [0-9]+ [0-9.]+$/\1/' | sort`
	a, b := scenario.Sh(t, list, src), scenario.Sh(t, list, copied)
	if a != b {
		x, y := strings.Split(a, "\n"), strings.Split(b, "\n")
		for i := range min(len(x), len(y)) {
			if x[i] != y[i] {
				t.Fatalf("the copy differs: want %q, got %q (%d and %d entries)", x[i], y[i], len(x), len(y))
			}
		}
		t.Fatalf("the copy differs: %d entries, want %d", len(y), len(x))
	}
	scenario.Sh(t, "diff -r --no-dereference %s %s", src, copied)
}

// TestTreeSurvivesNodes: a tree that was copied in through one mount is byte-identical through another one. This holds
// while any one node is dead, after its return, and after all nodes were killed at once.
func TestTreeSurvivesNodes(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 3)
	one, two := scenario.Mount(t, c), scenario.Mount(t, c)
	src := tree(t, one)
	// A writer avoids a node that stalls, and the loss of another would then be too much.
	scenario.FullAgain(t, c, wait.Limit)
	late := src + "/encoding/gob"
	same(t, src, two+"/tree")
	victims := c.Nodes()
	for i, n := range victims {
		n.Kill()
		same(t, src, two+"/tree")
		scenario.Sh(t, "cp -a %s %s/during%d", late, one, i)
		scenario.StartNode(t, n)
		same(t, late, fmt.Sprintf("%s/during%d", two, i))
	}
	for _, n := range c.Nodes() {
		n.Kill()
	}
	require.NoError(t, c.Start(t.Context()))
	same(t, src, two+"/tree")
	for i := range victims {
		same(t, late, fmt.Sprintf("%s/during%d", two, i))
	}
	scenario.Run(t, c, "check")
	scenario.NothingIsLeft(t, c, one)
}

// waitUnfinished waits until the mount has stored what a killed program wrote.
func waitUnfinished(t *testing.T, c *cluster.Cluster, name string) {
	t.Helper()
	scenario.WaitEggs(t, c, "the mount keeps "+name+" of the killed writer as unfinished", func(out string) bool {
		type version struct{ Path, State string }
		var versions []version
		require.NoError(t, json.Unmarshal([]byte(out), &versions))
		return slices.Contains(versions, version{name, "unfinished"})
	}, "-o", "json", "snapshots", "/")
}

// TestVisibility: nobody sees a file before it is closed, and from then on all mounts see it. A killed writer leaves no
// name.
func TestVisibility(t *testing.T) {
	// Not parallel: a process that another test forks would hold the open file too.
	c := scenario.StartInMemory(t, 3)
	one, two := scenario.Mount(t, c), scenario.Mount(t, c)
	f, err := os.Create(one + "/slow")
	require.NoError(t, err)
	for range 5 {
		_, err := f.Write(make([]byte, 10<<20))
		require.NoError(t, err)
		if _, err := os.Stat(two + "/slow"); !os.IsNotExist(err) {
			t.Fatalf("the other mount sees a file that is being written: %v", err)
		}
	}
	require.NoError(t, f.Close())
	if st, err := os.Stat(two + "/slow"); err != nil || st.Size() != 50<<20 {
		t.Fatalf("after close the other mount sees %v, %v", st, err)
	}
	for i := range 200 { // a file is visible through another mount as soon as close(2) returns
		name := fmt.Sprintf("/f%d", i)
		require.NoError(t, os.WriteFile(one+name, []byte(name), 0o644))
		if b, err := os.ReadFile(two + name); err != nil || string(b) != name {
			t.Fatalf("%s through the other mount: %q, %v", name, b, err)
		}
	}
	w := exec.Command("bash", "-c", "exec >"+one+"/killed; head -c 30000000 /dev/zero; echo written >&2; sleep 100")
	w.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	said, err := w.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, w.Start())
	_, err = said.Read(make([]byte, 1))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(-w.Process.Pid, syscall.SIGKILL))
	_ = w.Wait()
	waitUnfinished(t, c, "/killed")
	for _, m := range []string{one, two} {
		if _, err := os.Stat(m + "/killed"); !os.IsNotExist(err) {
			t.Fatalf("a killed writer left a name: %v", err)
		}
	}
	scenario.Run(t, c, "undelete", "/killed")
	if st, err := os.Stat(two + "/killed"); err != nil || st.Size() != 30000000 {
		t.Fatalf("restoring the killed program's file: %v, %v", st, err)
	}
	scenario.NothingIsLeft(t, c, one)
}

// TestQuota: on a mount, writes beyond a quota fail with EDQUOT, in the directory that has the quota and below it. df
// shows the quota, and eggs du what is used.
func TestQuota(t *testing.T) {
	t.Parallel()
	c := scenario.Start(t, 1)
	scenario.Run(t, c, "mkdir", "-p", "/home/ann/a/b")
	scenario.Run(t, c, "policy", "set", "/home/ann", "quota=20MiB")
	ann := scenario.Mount(t, c) + "/home/ann"
	require.NoError(t, os.WriteFile(ann+"/a/b/f", make([]byte, 15<<20), 0o644))
	scenario.WaitOutput(t, c, `"bytes": 15728640`, "-o", "json", "du", "-s", "/home/ann")
	for _, dir := range []string{ann, ann + "/a/b"} {
		if err := os.WriteFile(dir+"/g", make([]byte, 6<<20), 0o644); !errors.Is(err, syscall.EDQUOT) {
			t.Errorf("beyond the quota in %s: %v", dir, err)
		}
		if _, err := os.Stat(dir + "/g"); !os.IsNotExist(err) {
			t.Errorf("what was refused in %s is there: %v", dir, err)
		}
	}
	require.NoError(t, os.WriteFile(ann+"/a/b/f", make([]byte, 14<<20), 0o644))
	if got := scenario.Sh(t, "df -B1M --output=size %s | tail -1", ann); got != "20" {
		t.Errorf("df says %q MiB", got)
	}
	got := scenario.Run(t, c, "policy", "get", "/home/ann/a")
	if !strings.Contains(got, "of 20 MiB used below /home/ann") {
		t.Errorf("eggs policy get says\n%s", got)
	}
	scenario.NothingIsLeft(t, c, strings.TrimSuffix(ann, "/home/ann"))
}
