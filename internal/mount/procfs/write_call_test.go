package procfs

import (
	"io"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

func TestWriteSize(t *testing.T) {
	data := make([]byte, 3<<20+7) // more than a pipe holds
	in := NewInspector()
	defer in.Close()
	for name, c := range map[string]struct {
		write func(fd int) (int, error)
		want  int64
	}{
		"write":  {func(fd int) (int, error) { return unix.Write(fd, data) }, int64(len(data))},
		"writev": {func(fd int) (int, error) { return unix.Writev(fd, [][]byte{data[:5], data[5:]}) }, int64(len(data))},
	} {
		var pipe [2]int
		require.NoError(t, unix.Pipe2(pipe[:], unix.O_CLOEXEC))
		reader, threads := os.NewFile(uintptr(pipe[0]), "pipe"), make(chan uint32)
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			defer unix.Close(pipe[1])
			threads <- uint32(unix.Gettid())
			_, _ = c.write(pipe[1])
		}()
		thread := <-threads
		_, err := reader.Read(make([]byte, 1)) // the call has begun
		require.NoError(t, err)
		for range 3 { // the last time through the open file
			if got := in.WriteSize(thread); got != c.want {
				t.Errorf("%s: WriteSize = %d, want %d", name, got, c.want)
			}
		}
		_, err = io.Copy(io.Discard, reader)
		require.NoError(t, err)
		require.NoError(t, reader.Close())
	}
}
