// Package clitest has the helpers that the tests of several packages of the command line share.
package clitest

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// Terminal returns the two ends of one.
func Terminal(t *testing.T) (screen, tty *os.File) {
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

// CaptureOutput returns what do writes to standard output and standard error, which are a file meanwhile.
func CaptureOutput(t *testing.T, do func()) string { return Capture(t, do, &os.Stdout, &os.Stderr) }

// Capture is CaptureOutput for the given streams.
func Capture(t *testing.T, do func(), streams ...**os.File) string {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer f.Close()
	for _, s := range streams {
		defer func(was *os.File) { *s = was }(*s)
		*s = f
	}
	do()
	text, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	return string(text)
}

// Hostile has an escape sequence, a C1 control as a character and as a byte, a carriage return and a forged line.
const Hostile = "\x1b]0;x\a\u009b2J\x9b\r\nforged"

// OnPTY returns what do writes to standard output and standard error when both are a terminal.
func OnPTY(t *testing.T, do func()) string {
	screen, tty := Terminal(t)
	_, err := term.MakeRaw(int(tty.Fd()))
	require.NoError(t, err)
	written := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(screen) // ends with EIO when tty is closed
		written <- b
	}()
	outWas, errWas := os.Stdout, os.Stderr
	defer func() { os.Stdout, os.Stderr = outWas, errWas }()
	os.Stdout, os.Stderr = tty, tty
	do()
	tty.Close()
	return string(<-written)
}

// CheckEscaped fails unless an output has the hostile name, and has it without effect.
func CheckEscaped(t *testing.T, what, out string) {
	t.Helper()
	for _, raw := range []string{"\x1b]", "\a", "\x9b", "\r", "\nforged"} {
		if strings.Contains(out, raw) {
			t.Errorf("%s printed %q in %q", what, raw, out)
		}
	}
	if !strings.Contains(out, "forged") {
		t.Errorf("%s did not print the name: %q", what, out)
	}
}

func WriteSettings(t *testing.T, dir, text string) string {
	path := filepath.Join(dir, "eggs.yaml")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func Write(t *testing.T, c *client.Client, dir eggs.InodeID, name, text string) {
	t.Helper()
	w, err := c.Create(t.Context(), dir, name, client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write([]byte(text))
	require.NoError(t, err)
	_, err = w.Close(t.Context())
	require.NoError(t, err)
}
