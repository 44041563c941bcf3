package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestBars: at a terminal people see how far work is, and the command ends when the work does, also when its bar is not
// full then: that of fsck never is, nor that of a copy that failed.
func TestBars(t *testing.T) {
	stderr := os.Stderr
	defer func() { os.Stderr = stderr }()
	copied := func(size int64) (stop func()) {
		p := (&options{}).progress("f", size)
		_, _ = p.Write(make([]byte, 1<<20))
		return p.stop
	}
	for _, x := range []struct {
		name, shows string
		begin       func() (stop func())
	}{
		{"fsck", "42 %", func() func() {
			show, stop := fraction(&options{}, "checking")
			show(0.42)
			return stop
		}},
		{"a part of a copy", "1.0 MiB / 4.0 MiB", func() func() { return copied(4 << 20) }},
		{"a copy of unknown size", "1.0 MiB / ", func() func() { return copied(-1) }},
	} {
		t.Run(x.name, func(t *testing.T) {
			var screen *os.File
			screen, os.Stderr = terminal(t)
			stop := x.begin()
			var seen strings.Builder
			for b := make([]byte, 1000); !strings.Contains(seen.String(), x.shows); {
				n, err := screen.Read(b)
				if seen.Write(b[:n]); err != nil {
					t.Fatalf("%v; the terminal shows %q", err, seen.String())
				}
			}
			go io.Copy(io.Discard, screen) // writers block unless it is drained
			ended := make(chan struct{})
			go func() { stop(); close(ended) }()
			select {
			case <-ended:
			case <-time.After(wait.Limit):
				t.Fatal("the work is over, and its bar does not end")
			}
		})
	}
}

// terminal returns the two ends of one.
func terminal(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	screen = os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { screen.Close() })
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	require.NoError(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 25, Col: 100}))
	require.NoError(t, screen.SetReadDeadline(time.Now().Add(wait.Limit)))
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { tty.Close() })
	return screen, tty
}
