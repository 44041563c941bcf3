package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// daemon is eggsfuse in the foreground.
type daemon struct {
	*exec.Cmd
	dir, logFile string
}

// startDaemon returns when the mount answers and has its watchdog.
func startDaemon(t *testing.T, as string) *daemon {
	t.Helper()
	needs.Mount(t)
	d := &daemon{dir: t.TempDir(), logFile: filepath.Join(t.TempDir(), "log")}
	d.Cmd = exec.Command("/proc/self/exe", "--foreground", "--log-file", d.logFile, "host", d.dir)
	d.Env = append(os.Environ(), "EGGS_TEST_AS="+as)
	must(t, d.Start())
	t.Cleanup(func() {
		_ = d.Process.Kill()
		_ = syscall.Unmount(d.dir, syscall.MNT_FORCE|syscall.MNT_DETACH)
		_ = d.Wait()
	})
	wait.Until(t, "the mount answers", func() bool { return strings.Contains(d.log(), "msg=mounted") })
	return d
}

func (d *daemon) log() string {
	text, _ := os.ReadFile(d.logFile)
	return string(text)
}

// watchdog returns the process id of the daemon's watchdog once it has set its name, or 0.
func (d *daemon) watchdog() int {
	all, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range all {
		text, _ := os.ReadFile(path)
		w := strings.Fields(string(text))
		if len(w) > 3 && w[1] == "("+watchdogName+")" && w[3] == strconv.Itoa(d.Process.Pid) {
			pid, _ := strconv.Atoi(w[0])
			return pid
		}
	}
	return 0
}

func must(t *testing.T, err error) {
	t.Helper()
	require.NoError(t, err)
}

// However a busy mount ends, eggsfuse exits, logs what became of an open file, and exits with 1 if that was lost.
func TestShutdown(t *testing.T) {
	signal := func(sig syscall.Signal) func(*testing.T, *daemon) {
		return func(t *testing.T, d *daemon) { must(t, d.Process.Signal(sig)) }
	}
	force := func(t *testing.T, d *daemon) { must(t, syscall.Unmount(d.dir, syscall.MNT_FORCE|syscall.MNT_DETACH)) }
	const kept, lost = `an unfinished file is kept: eggs undelete PATH" name=f`, `an open file has lost data" path=f`
	for _, c := range []struct {
		name, as string
		end      func(*testing.T, *daemon)
		code     int
		logs     string
	}{
		{"SIGTERM", "memory", signal(syscall.SIGTERM), exitOK, kept},
		{"SIGINT", "memory", signal(syscall.SIGINT), exitOK, kept},
		{"umount -f", "memory", force, exitOK, kept},
		{"SIGTERM with a bind mount", "memory", func(t *testing.T, d *daemon) {
			bound := t.TempDir()
			must(t, syscall.Mount(d.dir, bound, "", syscall.MS_BIND, ""))
			t.Cleanup(func() { must(t, syscall.Unmount(bound, syscall.MNT_DETACH)) })
			must(t, d.Process.Signal(syscall.SIGTERM))
		}, exitOK, kept},
		{"SIGTERM after a reported loss", "lossy", signal(syscall.SIGTERM), exitFailure, "has lost changes"},
		{"SIGTERM without a cluster", "unsaving", signal(syscall.SIGTERM), exitFailure, lost},
		{"umount -f without a cluster", "unsaving", force, exitFailure, lost},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := startDaemon(t, c.as)
			f, err := os.Create(filepath.Join(d.dir, "f"))
			must(t, err)
			_, err = f.WriteString("half")
			must(t, err)
			c.end(t, d)
			ends(t, d.Cmd)
			if code := d.ProcessState.ExitCode(); code != c.code || !strings.Contains(d.log(), c.logs) {
				t.Errorf("exit code %d, want %d and %q in the log:\n%s", code, c.code, c.logs, d.log())
			}
			if err := f.Close(); !errors.Is(err, syscall.ENOTCONN) {
				t.Errorf("close after the shutdown: %v", err)
			}
		})
	}
}

// A thread that is stuck in the kernel keeps a killed daemon's /dev/fuse open. Here the test holds a duplicate of that
// descriptor instead. The watchdog aborts the connection regardless, also after SIGTERM and after it was killed itself.
func TestWatchdogAbortsConnection(t *testing.T) {
	d := startDaemon(t, "memory")
	device := duplicateDevice(t, d.Process.Pid)
	first := d.watchdog()
	if first == 0 {
		t.Fatalf("no watchdog:\n%s", d.log())
	}
	must(t, syscall.Kill(first, syscall.SIGKILL))
	var second int
	wait.Until(t, "another watchdog starts", func() bool {
		second = d.watchdog()
		return second != 0 && second != first
	})
	must(t, syscall.Kill(second, syscall.SIGTERM))
	must(t, d.Process.Kill())
	wait.Until(t, "the connection is aborted", func() bool {
		fds := []unix.PollFd{{Fd: int32(device)}}
		_, err := unix.Poll(fds, 0)
		return err == nil && fds[0].Revents&unix.POLLERR != 0
	})
	if _, err := os.Stat(filepath.Join(d.dir, "f")); !errors.Is(err, syscall.ENOTCONN) {
		t.Errorf("stat on the dead mount: %v", err)
	}
}

// The watchdog inherited /dev/fuse. Where it could not abort the connection, a dead mount hung until it had exited.
func TestWatchdogDoesNotHoldDevice(t *testing.T) {
	d := startDaemon(t, "memory")
	watchdog := d.watchdog()
	if watchdog == 0 {
		t.Fatalf("no watchdog:\n%s", d.log())
	}
	if fd, ok := deviceOf(watchdog); ok {
		t.Errorf("the watchdog has /dev/fuse open as descriptor %d", fd)
	}
}

// registered is a client that records whose registrations it ends in the file $EGGS_TEST_ENDED.
type registered struct {
	*client.Client
	addrs []string
}

func (registered) ID() client.ClientID { return 1<<63 + 7 }

func (r registered) EndRegistrations(_ context.Context, id client.ClientID) error {
	path := os.Getenv("EGGS_TEST_ENDED")
	return errors.Join(os.WriteFile(path+".new", fmt.Append(nil, id, len(r.addrs)), 0o600), os.Rename(path+".new", path))
}

// The watchdog ends the registrations of a daemon that was killed, and asks nothing after a shutdown.
func TestWatchdogEndsRegistrations(t *testing.T) {
	for sig, want := range map[syscall.Signal]string{syscall.SIGKILL: "8000000000000007 1", syscall.SIGTERM: ""} {
		ended := filepath.Join(t.TempDir(), "ended")
		t.Setenv("EGGS_TEST_ENDED", ended)
		d := startDaemon(t, "registered")
		dog, err := unix.PidfdOpen(d.watchdog(), 0)
		must(t, err)
		defer unix.Close(dog)
		must(t, d.Process.Signal(sig))
		if want != "" { // its later passes would take seconds
			wait.Until(t, "the watchdog ends "+want, func() bool {
				got, _ := os.ReadFile(ended)
				return string(got) == want
			})
			_ = unix.PidfdSendSignal(dog, unix.SIGKILL, nil, 0) // it may have exited
		}
		wait.Until(t, "the watchdog exits", func() bool {
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(dog), Events: unix.POLLIN}}, 0)
			return n > 0
		})
		if got, _ := os.ReadFile(ended); string(got) != want {
			t.Errorf("after %v the watchdog has ended %q, want %q", sig, got, want)
		}
	}
}

// lateRegistrar is a cluster in which a dead client's last request commits at a later time.
type lateRegistrar struct {
	registrar
	commits time.Time
	ended   bool
}

func (r *lateRegistrar) EndRegistrations(context.Context, client.ClientID) error {
	r.ended = r.ended || time.Now().After(r.commits)
	return nil
}

// The watchdog also ends a registration whose request was still being committed when the daemon was killed.
func TestWatchdogEndsLateRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &lateRegistrar{commits: time.Now().Add(3 * time.Second)}
		if must(t, endRepeatedly(t.Context(), r, 7)); !r.ended {
			t.Error("a registration that was committed 3 s after the kill is left")
		}
	})
}

// duplicateDevice returns a duplicate of a process's descriptor of /dev/fuse.
func duplicateDevice(t *testing.T, pid int) int {
	t.Helper()
	process, err := unix.PidfdOpen(pid, 0)
	must(t, err)
	defer unix.Close(process)
	number, ok := deviceOf(pid)
	if !ok {
		t.Fatal("the daemon does not have /dev/fuse open")
	}
	fd, err := unix.PidfdGetfd(process, number, 0)
	must(t, err)
	t.Cleanup(func() { unix.Close(fd) })
	return fd
}

// deviceOf returns a process's descriptor of /dev/fuse, if it has one.
func deviceOf(pid int) (fd int, ok bool) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range links {
		if target, _ := os.Readlink(link); target == "/dev/fuse" {
			fd, _ = strconv.Atoi(filepath.Base(link))
			return fd, true
		}
	}
	return 0, false
}

// A daemon in the background has no standard error, so its log said nothing about its end.
func TestWatchdogLogsEnd(t *testing.T) {
	for sig, want := range map[syscall.Signal][]string{
		syscall.SIGKILL: {"the daemon was killed"},
		syscall.SIGABRT: {"the daemon has crashed", "goroutine "},
		syscall.SIGTERM: nil,
	} {
		d := startDaemon(t, "memory")
		watchdog := d.watchdog()
		must(t, d.Process.Signal(sig))
		wait.Until(t, "the watchdog ends", func() bool {
			program, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", watchdog))
			return len(program) == 0
		})
		isMissing := func(text string) bool { return !strings.Contains(d.log(), text) }
		isFalseAlarm := want == nil && !isMissing("the daemon")
		if slices.ContainsFunc(want, isMissing) || isFalseAlarm {
			t.Errorf("after %v, want %q in the log:\n%s", sig, want, d.log())
		}
	}
}
