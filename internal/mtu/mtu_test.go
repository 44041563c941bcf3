package mtu

import (
	"net"
	"os"
	"syscall"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestMismatch: only a failure that depends on the size of the server's segments is a mismatch.
func TestMismatch(t *testing.T) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	for _, c := range []struct {
		name  string
		works func(trial, segment int) bool
		want  bool
	}{
		{"the path drops large packets", func(_, segment int) bool { return segment <= 1220 }, true},
		{"the path is good", func(_, _ int) bool { return true }, false},
		{"the server hangs", func(_, _ int) bool { return false }, false},
		{"the server stops", func(trial, _ int) bool { return trial == 1 }, false},
		{"one trial meets packet loss", func(trial, _ int) bool { return trial != 2 }, false},
		{"the server starts", func(trial, _ int) bool { return trial > 2 }, false},
	} {
		trial := 0
		got := Mismatch(func(network wire.Network) error {
			conn, err := network.Dial(t.Context(), ln.Addr().String())
			require.NoError(t, err)
			defer conn.Close()
			trial++
			if !c.works(trial, acceptedSegment(t, ln)) {
				return os.ErrDeadlineExceeded
			}
			return nil
		})
		if got != c.want {
			t.Errorf("%s: Mismatch is %v", c.name, got)
		}
	}
}

func acceptedSegment(t *testing.T, ln *net.TCPListener) int {
	conn, err := ln.AcceptTCP()
	require.NoError(t, err)
	defer conn.Close()
	file, err := conn.File()
	require.NoError(t, err)
	defer file.Close()
	size, err := syscall.GetsockoptInt(int(file.Fd()), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG)
	require.NoError(t, err)
	return size
}
