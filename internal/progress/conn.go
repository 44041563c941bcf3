package progress

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// Stats is what the network knows of a connection.
type Stats struct {
	Acked    uint64 // bytes that the peer's machine has acknowledged
	Received uint64 // bytes that have arrived, whether or not they were read
	InFlight bool   // sent bytes are not acknowledged: the network delays them, not the peer's program

	RTT    time.Duration // the smoothed round-trip time, which includes queues
	MinRTT time.Duration // the shortest recent round trip
}

// Moved returns a count that grows while the connection makes progress in either direction.
func (s Stats) Moved() uint64 { return s.Acked + s.Received }

// StatsOf returns the state of a TCP connection, also below TLS or another wrapper with a method NetConn. A simulated
// connection supplies it by a method ProgressStats. ok is false for any other connection, and for a closed one.
func StatsOf(conn net.Conn) (s Stats, ok bool) {
	switch c := conn.(type) {
	case interface{ ProgressStats() Stats }:
		return c.ProgressStats(), true
	case interface{ NetConn() net.Conn }:
		return StatsOf(c.NetConn())
	case *net.TCPConn:
		if info := tcpInfo(c); info != nil {
			return Stats{
				Acked: info.Bytes_acked, Received: info.Bytes_received,
				// What this machine's full queue has dropped counts as not sent, although the peer has space.
				InFlight: info.Unacked > 0 || info.Notsent_bytes > 0 && info.Snd_wnd >= info.Snd_mss,
				RTT:      time.Duration(info.Rtt) * time.Microsecond,
				MinRTT:   time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond,
			}, true
		}
	}
	return Stats{}, false
}

func tcpInfo(c *net.TCPConn) (info *unix.TCPInfo) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // it fails for a closed connection
			if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				info = got
			}
		})
	}
	return info
}

// Watch calls moved after each interval in which bytes of the connection have moved. The first interval includes the
// connection's past, so that a short transfer needs no system call. No call follows the return of stop.
func Watch(conn net.Conn, interval time.Duration, moved func()) (stop func()) {
	var count uint64
	return repeat(interval, func() bool {
		s, ok := StatsOf(conn)
		if ok && s.Moved() != count {
			count = s.Moved()
			moved()
		}
		return ok
	})
}
