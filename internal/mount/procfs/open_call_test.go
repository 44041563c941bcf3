package procfs

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// TestOpeningCalls: only openat(2) was decoded, so a result depended on the program's C library.
func TestOpeningCalls(t *testing.T) {
	const flags = unix.O_WRONLY | unix.O_APPEND
	fifo := filepath.Join(t.TempDir(), "fifo") // an open for writing blocks until there is a reader
	require.NoError(t, unix.Mkfifo(fifo, 0o600))
	raw := func(number, argument uintptr) (int, error) {
		name, err := unix.BytePtrFromString(fifo)
		fd, _, _ := unix.Syscall(number, uintptr(unsafe.Pointer(name)), argument, 0)
		return int(fd), err
	}
	type openingCall struct {
		open func() (int, error)
		want uint32
	}
	calls := map[string]openingCall{
		"openat":  {func() (int, error) { return unix.Openat(unix.AT_FDCWD, fifo, flags, 0) }, flags},
		"openat2": {func() (int, error) { return unix.Openat2(unix.AT_FDCWD, fifo, &unix.OpenHow{Flags: flags}) }, flags},
	}
	if runtime.GOARCH == "amd64" {
		calls["open"] = openingCall{func() (int, error) { return raw(sysOpen, flags) }, flags}
		calls["creat"] = openingCall{
			func() (int, error) { return raw(sysCreat, 0o600) }, unix.O_WRONLY | unix.O_CREAT | unix.O_TRUNC,
		}
	}
	for name, call := range calls {
		threads, closed := make(chan uint32), make(chan error)
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			threads <- uint32(unix.Gettid())
			fd, err := call.open()
			if err == nil {
				err = unix.Close(fd)
			}
			closed <- err
		}()
		thread := <-threads
		for start := time.Now(); !InOpen(thread) || OpenFlags(thread) != call.want; time.Sleep(time.Millisecond) {
			if time.Since(start) > 30*time.Second {
				t.Fatalf("%s: in open %t, with the flags %#o; want %#o", name, InOpen(thread), OpenFlags(thread), call.want)
			}
		}
		reader, err := os.Open(fifo)
		require.NoError(t, err)
		require.NoError(t, <-closed)
		reader.Close()
	}
}
