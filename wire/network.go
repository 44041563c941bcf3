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
	return connectStaggered(ctx, func(ctx context.Context) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) })
}

// The kernel repeats a lost SYN only after a second, which is half of a dial's time. Further attempts fill that second.
const (
	connectAttempts = 4
	connectStagger  = time.Second / connectAttempts
)

// connectStaggered returns the earliest connection of several attempts, or the error of the first attempt.
func connectStaggered(ctx context.Context, connect func(context.Context) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected, failed := make(chan net.Conn), make(chan error, 1)
	returned := make(chan struct{})
	defer close(returned)
	for attempt := 1; ; attempt++ {
		go func() {
			conn, err := connect(ctx)
			if err != nil {
				if attempt == 1 {
					failed <- err
				}
				return
			}
			select {
			case connected <- conn:
			case <-returned:
				conn.Close()
			}
		}()
		var next <-chan time.Time
		if attempt < connectAttempts {
			next = time.After(connectStagger)
		}
		select {
		case conn := <-connected:
			return conn, nil
		case err := <-failed:
			return nil, err
		case <-next:
		}
	}
}
