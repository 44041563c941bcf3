package wire

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Network makes connections and listeners. Tests that run a whole cluster in one process have their own.
type Network interface {
	Listen(addr string) (net.Listener, error)
	ListenPacket(addr string) (net.PacketConn, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// Machine is this machine's network: TCP and UDP.
var Machine Network = machine{}

type machine struct{}

// keepAlive detects that a peer's machine is gone, on connections without pings of their own.
var keepAlive = net.KeepAliveConfig{
	Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3,
}

// linearTimeouts makes TCP repeat a lost packet six times before it begins to double its pauses. Otherwise a full link
// starves some of its connections for many seconds. Accepted connections inherit the option.
func linearTimeouts(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1) // sandboxes may lack it
	})
}

func (machine) Listen(addr string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive, Control: linearTimeouts}
	lc.SetMultipathTCP(false) // such a socket does not have that option
	return lc.Listen(context.Background(), "tcp", addr)
}

func (machine) ListenPacket(addr string) (net.PacketConn, error) {
	return net.ListenPacket("udp", addr)
}

func (machine) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: linearTimeouts}
	return d.DialContext(ctx, "tcp", addr)
}
