package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/fuse"
	"eggsfs/internal/machine"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/internal/timerslack"
)

// The test binary is eggsfuse on a cluster in its own memory, when EGGS_TEST_AS says so.
func TestMain(m *testing.M) {
	resources = func() machine.Resources { return machine.Resources{} }
	switch os.Getenv("EGGS_TEST_AS") {
	case "":
		os.Exit(m.Run())
	case "memory":
		connect = func(_ context.Context, c client.Config) (client.API, error) {
			mem := inMemory(c)
			_, err := mem.Mkdir(context.Background(), eggs.Root, "sub", client.CreateOptions{Mode: 0o755})
			return mem, err
		}
	case "snapshot": // /sub/deep/f is only in the snapshot run7 of /sub
		connect = func(ctx context.Context, c client.Config) (client.API, error) {
			mem, o := inMemory(c), client.CreateOptions{Mode: 0o755}
			sub, err1 := mem.Mkdir(ctx, eggs.Root, "sub", o)
			deep, err2 := mem.Mkdir(ctx, sub.ID, "deep", o)
			_, err3 := mem.Symlink(ctx, deep.ID, "f", "target", o)
			_, err4 := mem.MakeSnapshot(ctx, sub.ID, "run7", client.SnapshotOptions{})
			return mem, errors.Join(err1, err2, err3, err4, mem.Unlink(ctx, deep.ID, "f", 0), mem.Rmdir(ctx, sub.ID, "deep"))
		}
	case "away":
		connect = func(context.Context, client.Config) (client.API, error) {
			return nil, eggs.E("client.Open", eggs.Timeout, "no node answers")
		}
	case "slow":
		tries := 0
		connect = func(_ context.Context, c client.Config) (client.API, error) {
			if tries++; tries == 1 {
				return nil, eggs.E("client.Open", eggs.Unavailable, "no node answers")
			}
			return inMemory(c), nil
		}
	case "new":
		connect = func(_ context.Context, c client.Config) (client.API, error) {
			return &newCluster{Client: inMemory(c)}, nil
		}
	case "connecting":
		connect = func(context.Context, client.Config) (client.API, error) {
			fmt.Fprintln(os.Stderr, "connecting")
			select {}
		}
	case "unsaving":
		connect = func(_ context.Context, c client.Config) (client.API, error) {
			var hook memcluster.Hook
			hook.Fail("Save", "", eggs.Unavailable)
			return hook.Wrap(inMemory(c)), nil
		}
	case "lossy":
		connect = func(_ context.Context, c client.Config) (client.API, error) { return lossy{inMemory(c)}, nil }
	case "registered":
		connect = func(_ context.Context, c client.Config) (client.API, error) {
			return registered{inMemory(c), c.Addrs}, nil
		}
	case "panic":
		connect = func(context.Context, client.Config) (client.API, error) { os.Exit(7); return nil, nil }
	}
	os.Exit(run(os.Args))
}

// inMemory starts a cluster in this process, and returns a client with the settings that eggsfuse has asked for.
func inMemory(c client.Config) *client.Client {
	return memcluster.Standalone(client.Options{
		Logger: c.Logger, Timeout: c.Timeout, Lease: c.Lease, WriteBehind: c.WriteBehind,
	})
}

// lossy has lost a change, which an fsync(2) has reported already.
type lossy struct{ *client.Client }

func (lossy) Counters() client.Counters { return client.Counters{LostChanges: 1} }

// newCluster has no root directory when it is first asked.
type newCluster struct {
	*client.Client
	asked bool
}

func (n *newCluster) Walk(ctx context.Context, path string) (client.Attr, error) {
	if !n.asked {
		n.asked = true
		return client.Attr{}, eggs.E("client.Walk", eggs.NotExist, "/")
	}
	return n.Client.Walk(ctx, path)
}

// hang is a limit of time that no step exceeds unless it hangs, whatever else the machine does.
const hang = 2 * time.Minute

// eggsfuse runs the program under a name, and returns its exit code and what it says.
func eggsfuse(t *testing.T, as, name string, args ...string) (int, string) {
	t.Helper()
	exe, err := os.Executable()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	c := exec.CommandContext(ctx, exe)
	c.Args = append([]string{name}, args...)
	c.Env = append(os.Environ(), "EGGS_TEST_AS="+as)
	out, err := c.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return c.ProcessState.ExitCode(), string(out)
}

func mounted(dir string) (string, bool) {
	text, _ := os.ReadFile("/proc/mounts")
	for line := range strings.SplitSeq(string(text), "\n") {
		if w := strings.Fields(line); len(w) > 3 && w[1] == dir && w[2] == fuse.FSType {
			return w[0] + " " + w[3], true
		}
	}
	return "", false
}

// daemons finds the daemon of a mount by its arguments.
func daemons(t *testing.T, dir string) []int {
	t.Helper()
	var pids []int
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, p := range all {
		text, _ := os.ReadFile(p)
		if bytes.Contains(text, append([]byte(dir), 0)) && bytes.HasPrefix(text, []byte("eggsfuse")) {
			var pid int
			for _, c := range strings.Split(p, "/")[2] {
				pid = pid*10 + int(c-'0')
			}
			pids = append(pids, pid)
		}
	}
	return pids
}

// waitExited waits until a mount has no daemon.
func waitExited(t *testing.T, dir string) {
	t.Helper()
	wait.Until(t, "the daemon exits", func() bool { return len(daemons(t, dir)) == 0 })
}

// The command returns when the mount answers, and umount ends the daemon.
func TestBackground(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	for _, end := range []string{"umount", "SIGTERM"} {
		code, out := eggsfuse(t, "memory", "eggsfuse", "--log-file", filepath.Join(t.TempDir(), "log"), "host:1,host2", dir)
		if code != 0 || out != "" {
			t.Fatalf("%d %q", code, out)
		}
		if how, ok := mounted(dir); !ok || !strings.HasPrefix(how, "host:1,host2 rw,nosuid,nodev") ||
			!strings.Contains(how, "allow_other") || !strings.Contains(how, "default_permissions") {
			t.Fatalf("mounted as %q %v", how, ok)
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "f"), []byte("x"), 0o600))
		pids := daemons(t, dir)
		if len(pids) != 1 {
			t.Fatalf("daemons %v", pids)
		}
		slack, err := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", pids[0]))
		if want := fmt.Sprintln(timerslack.Slack.Nanoseconds()); err != nil || string(slack) != want {
			t.Errorf("the daemon has timer slack %s, %v; want %s", slack, err, want)
		}
		if code, out := eggsfuse(t, "memory", "eggsfuse", dir); code != exitFailure || !strings.Contains(out, "already") {
			t.Fatalf("a second mount: %d %q", code, out)
		}
		if end == "umount" {
			require.NoError(t, syscall.Unmount(dir, 0))
		} else if err := syscall.Kill(pids[0], syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		waitExited(t, dir)
		if _, ok := mounted(dir); ok {
			t.Fatal("still mounted after ", end)
		}
	}
}

// A mount of a past time does not show what is there now, and refuses changes. This test's file system begins with its
// mount, so it has no past to show; TestSnapshots in jepsen/scenario/basics tests that.
func TestSnapshotMount(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	if code, out := eggsfuse(t, "memory", "eggsfuse", "--snapshot", "1h", dir); code != 0 {
		t.Fatalf("%d %q", code, out)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if names, err := os.ReadDir(dir); err != nil || len(names) != 0 {
		t.Errorf("an hour ago there were %v, %v", names, err)
	}
	if err := os.Mkdir(filepath.Join(dir, "d"), 0o700); !errors.Is(err, syscall.EROFS) {
		t.Error(err)
	}
}

// TestNamedSnapshotMount mounts a directory that only a snapshot has. The mount reports that it is read-only.
func TestNamedSnapshotMount(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	if code, out := eggsfuse(t, "snapshot", "mount.eggs", "host/sub/deep", dir, "-o", "rw,snapshot=run7"); code != 0 {
		t.Fatalf("%d %q", code, out)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if target, err := os.Readlink(filepath.Join(dir, "f")); target != "target" {
		t.Errorf("the symlink leads to %q: %v", target, err)
	}
	if how, _ := mounted(dir); !strings.HasPrefix(how, "host/sub/deep ro,") {
		t.Errorf("mounted as %q", how)
	}
	require.NoError(t, syscall.Statfs(dir, new(syscall.Statfs_t)))
}

// TestContraryOptions: mount(8) turns allow_suid,nosuid around, and set-user-id programs were honoured without a word.
func TestContraryOptions(t *testing.T) {
	needs.Mount(t)
	for options, want := range map[string]string{
		"nosuid,allow_suid": "allow_suid is in effect, and nosuid is ignored",
		"allow_dev,nodev":   "nodev is in effect, and allow_dev is ignored",
		"nodev,allow_suid":  "",
	} {
		dir, log := t.TempDir(), filepath.Join(t.TempDir(), "log")
		if code, out := eggsfuse(t, "memory", "mount.eggs", "host:1", dir, "-o", options+",log_file="+log); code != 0 {
			t.Fatalf("%d %q", code, out)
		}
		require.NoError(t, syscall.Unmount(dir, 0))
		waitExited(t, dir)
		text, err := os.ReadFile(log)
		require.NoError(t, err)
		if got := string(text); !strings.Contains(got, want) || strings.Contains(got, "contrary") != (want != "") {
			t.Errorf("-o %s logs\n%s", options, got)
		}
	}
}

// mount(8) starts the program by other names, with other words.
func TestMountHelper(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	code, out := eggsfuse(t, "memory", "mount.eggs", "host:1/sub", dir, "-sn", "-o",
		"ro,noexec,_netdev,x-systemd.automount,dir_timeout=5", "-t", "eggs")
	if code != 0 {
		t.Fatalf("%d %q", code, out)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if how, _ := mounted(dir); !strings.HasPrefix(how, "host:1/sub ro,nosuid,nodev,noexec") {
		t.Fatalf("mounted as %q", how)
	}
	if err := os.WriteFile(filepath.Join(dir, "f"), nil, 0o600); !errors.Is(err, syscall.EROFS) {
		t.Fatal(err)
	}
	if code, out := eggsfuse(t, "memory", "mount.eggs", "host:1", t.TempDir(), "-f"); code != 0 {
		t.Fatalf("a fake mount: %d %q", code, out)
	}
	for name, args := range map[string][]string{ // as mount(8) and mount.fuse3 call them
		"mount.eggs": {"host/nothing", dir, "-o", "rw"},
		"eggsfs":     {"host/nothing", dir, "-o", "rw,nosuid,nodev"},
		"eggsfuse":   {"host/nothing", dir, "-o", "rw,dev,suid"},
	} {
		if code, out := eggsfuse(t, "memory", name, args...); code != 32 || !strings.Contains(out, "does not exist") {
			t.Errorf("a failed mount by %s: %d %q, want 32, which is mount(8)'s code", name, code, out)
		}
	}
}

// Failures are explained in words, and have their own exit codes.
func TestFailures(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	for _, c := range []struct {
		as, args string
		code     int
		says     string
	}{
		{"memory", "", exitUsage, "want [ADDR"},
		{"memory", "a b c", exitUsage, "want [ADDR"},
		{"memory", "--bogus " + dir, exitUsage, "unknown flag"},
		{"memory", "-o bogus " + dir, exitUsage, "not an option"},
		{"memory", "-o key-file " + dir, exitUsage, "needs a value"},
		{"memory", "host:x " + dir, exitUsage, "HOST[:PORT]"},
		{"memory", "--snapshot 1dya " + dir, exitUsage, "not a time"},
		{"memory", "--snapshot a/b " + dir, exitUsage, "bad snapshot name"},
		{"memory", "--snapshot someday " + dir, exitFailure, "there is no snapshot someday"},
		{"memory", "--snapshot 1h host/sub " + dir, exitFailure, "does not exist"},
		{"memory", "--read-ahead much " + dir, exitUsage, "not a size"},
		{"memory", "host /nowhere/at/all", exitFailure, "does not exist"},
		{"memory", "host/nothing " + dir, exitFailure, "does not exist"},
		{"away", "host " + dir, exitFailure, "Is a node running there?"},
		{"panic", "host " + dir, exitFailure, "without a message"},
		{"memory", "--help", 0, "Exit codes: 0"},
		{"memory", "--version", 0, "eggsfuse version"},
	} {
		code, out := eggsfuse(t, c.as, "eggsfuse", strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("eggsfuse %s: exit %d, %q; want %d and %q", c.args, code, out, c.code, c.says)
		}
	}
}

// Addresses and options as people and fstab write them.
func TestSettings(t *testing.T) {
	t.Setenv("EGGS_CLUSTER", "")
	parse := func(args ...string) (settings, error) {
		var s settings
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.addFlags(f)
		if err := f.Parse(args); err != nil {
			return s, err
		}
		return s, s.read(f, f.Args())
	}
	for _, c := range []struct {
		source string
		addrs  []string
		subdir string
	}{
		{"h", []string{"h:3447"}, ""},
		{"h:/a", []string{"h:3447"}, "a"},
		{"h:1,g:2:/a:/b", []string{"h:1", "g:2"}, "a:/b"},
		{"[::1]:/", []string{"[::1]:3447"}, ""},
		{"fd00::/a", []string{"[fd00::]:3447"}, "a"},
		{"h:1,g/a/b/", []string{"h:1", "g:3447"}, "a/b"},
		{"[::1]:5,::1", []string{"[::1]:5", "[::1]:3447"}, ""},
	} {
		s, err := parse(c.source, "/m")
		if err != nil || !reflect.DeepEqual(s.addrs, c.addrs) || s.subdir != c.subdir || s.mount.Mountpoint != "/m" {
			t.Errorf("%s: %v %q %v", c.source, s.addrs, s.subdir, err)
		}
	}
	s, err := parse("/m", "-o", "attr_timeout=1.5,negative-timeout=2s,allow_other,suid,debug", "-f", "--memory", "1GiB")
	m := s.mount
	if err != nil || m.FileTimeout != 1500*time.Millisecond || m.NegativeTimeout != 2*time.Second || !m.AllowOther ||
		!m.Suid || !s.debug || m.Limits.BufferBytes != 1<<30 || !reflect.DeepEqual(s.addrs, []string{"127.0.0.1:3447"}) {
		t.Errorf("%+v %v", s, err)
	}
	if m.DirTimeout != 0 {
		t.Errorf("the default time-out for directories became %v", m.DirTimeout)
	}
	if s, _ := parse("--dir-timeout", "0", "/m"); s.mount.DirTimeout != -1 {
		t.Errorf("no time-out for directories became %v", s.mount.DirTimeout)
	}
	for _, bad := range []string{"", "h,,g", ":1", "h:99999", "h:1:2"} {
		if _, err := parse(bad+"/", "/m"); bad != "" && err == nil {
			t.Errorf("%q is taken for an address", bad)
		}
	}
}
