package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/fuse"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// Words of mount(8) mean what its manual says. Of two opposite ones the last holds. set-user-id programs and devices
// are honoured only when the user asked for them. mount.fuse3 adds "dev,suid" for root by itself.
func TestOptions(t *testing.T) {
	for _, c := range []struct {
		args []string
		want fuse.Config
	}{
		{[]string{"h", "/m", "-o", "rw,dev,suid"}, fuse.Config{}},
		{[]string{"h", "/m", "-o", "ro,noexec,dev,suid"}, fuse.Config{ReadOnly: true, NoExec: true}},
		{[]string{"h", "/m", "-o", "rw,nosuid,dev"}, fuse.Config{}},
		{[]string{"h", "/m", "-o", "rw,nosuid,nodev"}, fuse.Config{}},
		{[]string{"h", "/m", "-o", "rw,allow_suid,dev,suid"}, fuse.Config{Suid: true}},
		{[]string{"-o", "dev,suid", "h", "/m"}, fuse.Config{Dev: true, Suid: true}},
		{[]string{"-o", "suid,nosuid,ro,rw,noexec,exec", "h", "/m"}, fuse.Config{}},
		{[]string{"-o", "nosuid,suid,rw,ro", "h", "/m"}, fuse.Config{Suid: true, ReadOnly: true}},
		{[]string{"-o", "rw", "--read-only", "h", "/m"}, fuse.Config{ReadOnly: true}},
		{[]string{"--read-only", "h", "/m", "-o", "rw,noexec"}, fuse.Config{ReadOnly: true, NoExec: true}},
		{
			[]string{"-o", "nosymfollow,noacl,user_xattr,_netdev,x-a=b,comment=c", "h", "/m"},
			fuse.Config{NoSymFollow: true, NoACL: true},
		},
		{
			[]string{"h", "/m", "-o", `rw,context="a:b:c0,c1",ro,dev,suid`},
			fuse.Config{ReadOnly: true, Labels: []string{`context="a:b:c0,c1"`}},
		},
	} {
		rest, _, _ := called(append([]string{"eggsfuse"}, c.args...))
		var s settings
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.addFlags(f)
		err := f.Parse(rest)
		if err == nil {
			err = s.read(f, f.Args())
		}
		m := s.mount
		if err != nil || m.ReadOnly != c.want.ReadOnly || m.NoExec != c.want.NoExec || m.Suid != c.want.Suid ||
			m.Dev != c.want.Dev || m.NoSymFollow != c.want.NoSymFollow || !slices.Equal(m.Labels, c.want.Labels) {
			t.Errorf("%q: %v, %+v", c.args, err, m)
		}
	}
}

// A cache has a directory, and options of mount(8) say where it is and how large.
func TestCacheOptions(t *testing.T) {
	for words, want := range map[string]fuse.Config{
		"cache_dir=/c,cache_size=2GiB": {CacheDir: "/c", CacheSize: 2 << 30},
		"cache-dir=/c":                 {CacheDir: "/c", CacheSize: 16 << 30},
		"cache_size=2GiB":              {},
		"cache_dir=/c,cache_size=0":    {},
	} {
		var s settings
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.addFlags(f)
		err := f.Parse([]string{"h", "/m", "-o", words})
		if err == nil {
			err = s.read(f, f.Args())
		}
		if want.CacheDir == "" && err == nil ||
			want.CacheDir != "" && (err != nil || s.mount.CacheDir != want.CacheDir || s.mount.CacheSize != want.CacheSize) {
			t.Errorf("%s: %v, %q, %d", words, err, s.mount.CacheDir, s.mount.CacheSize)
		}
	}
}

// What /proc/mounts says of each set of words, at first and after "mount -o remount".
func TestRemount(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	if code, out := eggsfuse(t, "memory", "eggsfs", "host", dir, "-o", "ro,noexec,dev,suid"); code != 0 {
		t.Fatalf("%d %q", code, out)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	file := filepath.Join(dir, "f")
	for _, c := range []struct {
		words, shown string
		writes       error
	}{
		{"", "ro,nosuid,nodev,noexec,relatime,", syscall.EROFS},
		{
			"rw,nosuid,nodev,noexec,relatime,user_id=0,group_id=0,default_permissions,allow_other,max_read=1048576,remount",
			"rw,nosuid,nodev,noexec,relatime,", nil,
		},
		{"ro,remount,dev,suid", "ro,nosuid,nodev,noexec,relatime,", syscall.EROFS},
		{"rw,remount,dev,suid", "rw,nosuid,nodev,noexec,relatime,", nil},
		{"ro,remount,exec,nosymfollow,nosuid,nodev", "ro,nosuid,nodev,relatime,nosymfollow,", syscall.EROFS},
	} {
		if c.words != "" {
			if code, out := eggsfuse(t, "memory", "eggsfs", "host", dir, "-o", c.words); code != 0 {
				t.Fatalf("%s: %d %q", c.words, code, out)
			}
		}
		if how, _ := mounted(dir); !strings.HasPrefix(how, "host "+c.shown) {
			t.Errorf("%q: mounted as %q, want %q", c.words, how, c.shown)
		}
		if err := os.WriteFile(file, nil, 0o600); !errors.Is(err, c.writes) {
			t.Errorf("%q: write: %v", c.words, err)
		}
	}
	if code, out := eggsfuse(t, "memory", "eggsfs", "host", t.TempDir(), "-o", "ro,remount,dev,suid"); code != 32 ||
		!strings.Contains(out, "no EggsFS is mounted there") {
		t.Errorf("a remount of nothing: %d %q", code, out)
	}
}

// started is eggsfuse with its stderr, from which a line with the given words has come.
func started(t *testing.T, as, words string, args ...string) (*exec.Cmd, io.Closer) {
	t.Helper()
	exe, err := os.Executable()
	require.NoError(t, err)
	c := exec.Command(exe)
	c.Args = append([]string{"eggsfuse"}, args...)
	c.Env = append(os.Environ(), "EGGS_TEST_AS="+as)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	c.Stderr = w
	require.NoError(t, c.Start())
	w.Close()
	t.Cleanup(func() { _ = c.Process.Kill() })
	for lines := bufio.NewScanner(r); lines.Scan(); {
		if strings.Contains(lines.Text(), words) {
			return c, r
		}
	}
	t.Fatalf("it never said %q", words)
	return nil, nil
}

// ends waits for a process with a deadline that only a hang exceeds.
func ends(t *testing.T, c *exec.Cmd) {
	t.Helper()
	late := time.AfterFunc(hang, func() {
		t.Errorf("it goes on %v after the signal", hang)
		_ = c.Process.Kill()
	})
	defer late.Stop()
	_ = c.Wait()
}

// Ctrl-C ends eggsfuse while it waits for the cluster, and the process in the background with it.
func TestSignalWhileConnecting(t *testing.T) {
	// A shell starts background jobs with SIGINT ignored, which children inherit unless it has a handler.
	_, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	for _, mode := range [][]string{{"--foreground"}, nil} {
		dir := t.TempDir()
		c, r := started(t, "connecting", "connecting", append(mode, "host", dir)...)
		require.NoError(t, c.Process.Signal(os.Interrupt))
		ends(t, c)
		r.Close()
		waitExited(t, dir)
	}
}

// A mount outlives the reader of its log: systemd's journal may be restarted.
func TestLogIsClosed(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	c, r := started(t, "memory", "mounted", "--foreground", "--debug", "host", dir)
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	r.Close()
	for range 3 {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "f"), []byte("x"), 0o600))
	}
	require.NoError(t, c.Process.Signal(syscall.SIGTERM))
	ends(t, c)
}

// A mount from fstab(5) waits for nodes that start at the same time, and says so.
func TestWaitsForCluster(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	code, out := eggsfuse(t, "slow", "eggsfs", "host", dir, "-o", "rw,dev,suid")
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if code != 0 || !strings.Contains(out, "waiting up to 5m0s") {
		t.Fatalf("%d %q", code, out)
	}
}

// A cluster can be mounted as soon as its first node answers.
func TestNewCluster(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	code, out := eggsfuse(t, "new", "eggsfuse", "host", dir)
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if code != 0 {
		t.Fatalf("%d %q", code, out)
	}
}

// A user is told what fusermount3 says, not its exit code.
func TestReasonOfFusermount(t *testing.T) {
	needs.Programs(t, "fusermount3")
	needs.Mount(t)
	dir, err := os.MkdirTemp("", "eggsfuse") // where a user may go
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	exe, err := os.Executable()
	require.NoError(t, err)
	program, point := filepath.Join(dir, "eggsfuse"), filepath.Join(dir, "foreign")
	text, err := os.ReadFile(exe)
	if err = errors.Join(err, os.WriteFile(program, text, 0o755), os.Mkdir(point, 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	c := exec.Command(program, "host", point)
	c.Env, c.Dir = append(os.Environ(), "EGGS_TEST_AS=memory"), dir
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if out, err := c.CombinedOutput(); err == nil || strings.Count(string(out), "fusermount3: ") != 1 {
		t.Errorf("a mount on root's directory: %v, %q", err, out)
	}
}

// TestClusterVariable: files of variables for containers keep quotation marks, and those from Windows end lines with \r.
func TestClusterVariable(t *testing.T) {
	t.Setenv("EGGS_CLUSTER", "\"10.0.0.1, 10.0.0.2:4000/sub\"\r")
	var s settings
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.addFlags(f)
	err := s.read(f, []string{"/m"})
	if got := strings.Join(s.addrs, " "); err != nil || got != "10.0.0.1:3447 10.0.0.2:4000" || s.subdir != "sub" {
		t.Errorf("%v: %s, and %s there", err, got, s.subdir)
	}
}
