package wire

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestWake: a reader sleeps while little has come, and never for bytes that nobody will send.
func TestWake(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	reader, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer reader.Close()
	writer, err := l.Accept()
	require.NoError(t, err)
	defer writer.Close()
	const piece = 4 << 10
	sent := 0
	send := func() (wakes bool) {
		t.Helper()
		if _, err := writer.Write(make([]byte, piece)); err != nil {
			t.Fatal(err)
		}
		sent += piece
		wait.Until(t, "the bytes arrive", func() bool {
			var queued int
			queued, wakes = pollSocket(t, reader)
			return queued == sent
		})
		return wakes
	}
	w := Wake{Conn: reader}
	w.After(2*piece, 2*piece)
	if send() {
		t.Error("the reader is woken for half of the bytes")
	}
	if !send() {
		t.Error("the reader is not woken for all of the bytes")
	}
	w.After(4*piece, 4*piece-1)
	if !send() {
		t.Error("the reader waits for more bytes than are certain to come")
	}
	secure := Wake{Conn: tls.Client(&counted{Conn: reader}, &tls.Config{})}
	secure.After(8*piece, 8*piece+maxRecord)
	if send() {
		t.Error("a reader with TLS is woken early")
	}
	secure.After(8*piece, 8*piece+maxRecord-1)
	if !send() {
		t.Error("a reader with TLS waits for bytes that may be in a record which it has begun")
	}
}

// pollSocket returns how many bytes can be read from c, and whether the kernel wakes a reader for them.
func pollSocket(t *testing.T, c net.Conn) (queued int, wakes bool) {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	var ready int
	var ioctlErr, pollErr error
	err = raw.Control(func(fd uintptr) {
		queued, ioctlErr = unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		for pollErr = unix.EINTR; pollErr == unix.EINTR; {
			ready, pollErr = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		}
	})
	require.NoError(t, errors.Join(err, ioctlErr, pollErr))
	return queued, ready > 0
}
