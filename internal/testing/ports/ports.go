// Package ports assigns loopback ports to the servers of tests and of the fault harness. A port is unbound before its
// server starts and while it is stopped, and tests of several packages run at once, so a port is reserved by other
// means than binding it.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// The range is below the ephemeral ports of Linux (32768 and up), which any outgoing connection may take.
const first, count = 10_000, 22_000

// Processes start their searches at different ports, so that few attempts collide.
var (
	start = rand.Int64N(count)
	tried atomic.Int64
)

// Reserve returns a loopback address that is free for TCP and UDP. No call in any process returns it again until
// release is called or this process exits.
func Reserve() (addr string, release func(), err error) {
	for range count {
		addr = fmt.Sprint("127.0.0.1:", first+(start+tried.Add(1))%count)
		if release, err = Lock(addr); err != nil {
			continue
		}
		if err = probe(addr); err == nil {
			return addr, release, nil
		}
		release()
	}
	return "", nil, fmt.Errorf("ports.Reserve: no free port from %d to %d: %w", first, first+count-1, err)
}

// Reserved reports whether any process has reserved addr.
func Reserved(addr string) bool {
	c, err := net.Dial("unixgram", lockName(addr))
	if err == nil {
		c.Close()
	}
	return err == nil
}

// lockName is an abstract socket address. Like a port, it belongs to the network namespace and ends with its process.
func lockName(addr string) string { return "@eggsfs-test-" + addr }

// Lock reserves an address or a subnet until unlock is called or this process exits. It fails if that is reserved.
func Lock(addr string) (unlock func(), err error) {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err = syscall.Bind(fd, &syscall.SockaddrUnix{Name: lockName(addr)}); err != nil {
		syscall.Close(fd)
		return nil, err
	}
	return sync.OnceFunc(func() { syscall.Close(fd) }), nil
}

// probe fails if another program uses addr.
func probe(addr string) error {
	// A child process forked now would keep the port bound until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return udp.Close()
}
