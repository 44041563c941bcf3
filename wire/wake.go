package wire

import (
	"crypto/tls"
	"net"

	"eggsfs/internal/bulk"

	"golang.org/x/sys/unix"
)

// maxRecord is the most bytes of plaintext in a TLS record.
const maxRecord = 16 << 10

// Wake makes the kernel collect bytes of a TCP connection before it wakes the reader. Otherwise a megabyte that
// comes in sixteen packets wakes a goroutine sixteen times. On other connections it does nothing.
type Wake struct {
	Conn net.Conn
	at   int // as it was set last
}

// After makes the next reads wait until n bytes are there. rest is how many bytes will certainly come after those
// that the reads ask for. If they are fewer than n, a wait for n might never end, so the reads return for any byte.
func (w *Wake) After(n, rest int) {
	if _, secure := w.Conn.(*tls.Conn); secure {
		rest -= maxRecord // the reads wait for a whole record, which may have the beginning of the rest
	}
	if rest < n {
		n = 1
	}
	if w.at == n || w.at == 0 && n == 1 {
		return
	}
	t, ok := bulk.Find[*net.TCPConn](w.Conn)
	if !ok {
		return
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return
	}
	w.at = n
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, n)
	})
}
