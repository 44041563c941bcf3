package procfs

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// A signal makes the kernel return a short listing of descriptors, and the Go runtime signals its threads all the time.
// The missing descriptors used to count as closed, so a file was published while it was still being written.
func TestHoldsUnderSignals(t *testing.T) {
	open := func(name string) *os.File {
		t.Helper()
		f, err := os.Create(filepath.Join(t.TempDir(), name))
		require.NoError(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	for range 40 { // descriptors that are listed first
		open("other")
	}
	file := open("file")
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETFD, 0); err != nil { // clear close-on-exec
		t.Fatal(err)
	}
	var st unix.Statx_t
	require.NoError(t, unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_INO, &st))
	self := uint32(os.Getpid())
	want := File{st.Dev_major, st.Dev_minor, st.Ino, true}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tid, done := unix.Gettid(), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				_ = unix.Tgkill(int(self), tid, unix.SIGURG)
			}
		}
	})
	defer wg.Wait()
	defer close(done)
	for i := range 500 {
		if got, err := AccessOf(self, want); err != nil || got != AcrossExec {
			t.Fatalf("attempt %d: access to an open file is %d, %v", i, got, err)
		}
	}
}

// The cached files show what a process has open now, and are evicted when it exits.
func TestProcCache(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	var st unix.Statx_t
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &st))
	file := File{st.Dev_major, st.Dev_minor, st.Ino, true}
	var c procCache
	check := func(when string, pid int, want Access, wantOK bool) {
		t.Helper()
		if got, ok := c.accessOf(uint32(pid), file, false); got != want || ok != wantOK {
			t.Errorf("%s: access is %d, %v; want %d, %v", when, got, ok, want, wantOK)
		}
	}
	self := os.Getpid()
	for range 3 {
		check("before it is opened", self, NoAccess, true)
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		require.NoError(t, err)
		check("while it is open", self, UntilExec, true)
		f.Close()
	}
	out, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer out.Close()
	var children []*exec.Cmd
	for range maxProcs + 1 {
		sleep := exec.CommandContext(t.Context(), "sleep", "600")
		sleep.Stdout = out
		require.NoError(t, sleep.Start())
		for InExec(uint32(sleep.Process.Pid)) {
			runtime.Gosched()
		}
		check("as a child's output", sleep.Process.Pid, AcrossExec, true)
		children = append(children, sleep)
	}
	if len(c.list) != maxProcs {
		t.Errorf("%d processes are cached, the limit is %d", len(c.list), maxProcs)
	}
	for _, sleep := range children {
		_ = sleep.Process.Kill()
		_ = sleep.Wait()
		check("after the child exits", sleep.Process.Pid, NoAccess, false)
	}
	if len(c.list) != 0 {
		t.Errorf("%d processes are cached after they exited", len(c.list))
	}
}
