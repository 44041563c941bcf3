package slowdisk

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/moby/sys/mountinfo"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// The main thread takes the signals of TestKilled, so it must not be the one that waits for a disk.
func init() { runtime.LockOSThread() }

func needDisks(t *testing.T) {
	needs.Mount(t)
	needs.Programs(t, "mkfs.xfs")
}

// leftovers fails if something is mounted below dir, or if one of the devices exists.
func leftovers(dir string, devices ...loop) error {
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(dir))
	if len(mounts) > 0 {
		return fmt.Errorf("%s is mounted", mounts[0].Mountpoint)
	}
	for _, l := range devices {
		if _, err := os.Stat(l.path()); err == nil || l.attribute("dev") != "" {
			return fmt.Errorf("%s exists", l.path())
		}
	}
	return err
}

func devicesOf(t *testing.T, server, want int) []loop {
	t.Helper()
	own := slices.DeleteFunc(loops(), func(l loop) bool { return l.server() != server })
	if len(own) != want {
		t.Errorf("the server has the devices %v, want %d", own, want)
	}
	return own
}

// TestDisks: a file goes through the model in both directions, on new devices that Close removes even during a hang.
func TestDisks(t *testing.T) {
	needDisks(t)
	dir := t.TempDir()
	existing, _ := filepath.Glob("/dev/loop*")
	s, err := Start(t.Context(), Config{Dir: dir, Disks: 1, FlashLog: true})
	require.NoError(t, err)
	d, devices := s.Disks[0], devicesOf(t, s.server.Process.Pid, 2)
	if slices.Contains(existing, d.Device) {
		t.Errorf("the existing device %s was tuned", d.Device)
	}
	require.NoError(t, sweep()) // it must spare a live server
	path, content := filepath.Join(d.Dir, "file"), bytes.Repeat([]byte("content"), 1<<18)
	require.NoError(t, s.Dilate(1))
	require.NoError(t, os.WriteFile(path, content, 0o644))
	require.NoError(t, s.Checkpoint())
	require.NoError(t, s.Evict())
	if got, err := os.ReadFile(path); !bytes.Equal(got, content) {
		t.Errorf("read other bytes than were written: %v", err)
	}
	c, err := s.TakeCounters()
	if err != nil || min(c.ReadBytes, c.WriteBytes) < int64(len(content)) || c.Flushes == 0 || c.Seeks == 0 {
		t.Errorf("counters after %d bytes: %+v, %v", len(content), c, err)
	}
	require.NoError(t, d.Hang())
	require.NoError(t, s.Close())
	require.NoError(t, leftovers(dir, devices...))
}

// TestFailedStart: a start that fails after it has tuned a device removes that device.
func TestFailedStart(t *testing.T) {
	needDisks(t)
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	_, err := Start(t.Context(), Config{Dir: dir, Disks: 1})
	_, rest, _ := strings.Cut(fmt.Sprint(err), "mkfs.xfs /dev/loop")
	var l loop
	if n, _ := fmt.Sscanf(rest, "%d", &l); n != 1 {
		t.Fatalf("got %v, want an error of mkfs.xfs", err)
	}
	require.NoError(t, leftovers(dir, l))
}

// TestKilled: a run that ends by a signal, while it waits for a hanging disk, leaves no process, mount or device.
func TestKilled(t *testing.T) {
	const dirVariable = "SLOWDISK_TEST_DIR"
	if dir := os.Getenv(dirVariable); dir != "" {
		waitForHangingDisk(t, dir)
		return
	}
	needDisks(t)
	for _, c := range []struct {
		name      string
		signal    syscall.Signal
		serverToo bool
	}{
		{"SIGINT", syscall.SIGINT, false},
		{"SIGKILL", syscall.SIGKILL, false},
		{"SIGKILL of the server too", syscall.SIGKILL, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			// A shell's background job ignores SIGINT, and its children would inherit that.
			owner := exec.Command("env", "--default-signal=INT", os.Args[0], "-test.run=^TestKilled$")
			owner.Env = append(os.Environ(), dirVariable+"="+dir)
			owner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			out, err := owner.StdoutPipe()
			require.NoError(t, err)
			require.NoError(t, owner.Start())
			var server int
			if _, err := fmt.Fscan(out, &server); err != nil {
				text, _ := io.ReadAll(out)
				t.Fatalf("the owner has failed: %s", text)
			}
			devices := devicesOf(t, server, 2)
			if c.serverToo {
				require.NoError(t, syscall.Kill(server, syscall.SIGKILL))
			}
			require.NoError(t, syscall.Kill(-owner.Process.Pid, c.signal))
			wait.Until(t, "the end of the server", func() bool {
				name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", server))
				return len(name) == 0
			})
			_ = owner.Wait()
			wait.NoError(t, "the clean-up", func() error {
				if c.serverToo {
					require.NoError(t, sweep())
				}
				return leftovers(dir, devices...)
			})
		})
	}
}

// waitForHangingDisk prints the server's process id once a thread waits for one disk, and another disk is frozen.
func waitForHangingDisk(t *testing.T, dir string) {
	s, err := Start(t.Context(), Config{Dir: dir, Disks: 2})
	require.NoError(t, err)
	require.NoError(t, withFile("freeze", s.Disks[1].Dir, freeze))
	d := s.Disks[0]
	f, err := os.Create(filepath.Join(d.Dir, "file"))
	require.NoError(t, err)
	require.NoError(t, d.Hang())
	go func() { _ = f.Sync() }()
	wait.Until(t, "a held request", func() bool {
		c, err := d.TakeCounters()
		return err == nil && c.Held > 0
	})
	fmt.Println(s.server.Process.Pid)
	wait.Until(t, "the signal", func() bool { return false })
	require.NoError(t, s.Close())
}
