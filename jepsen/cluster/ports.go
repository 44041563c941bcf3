package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"syscall"
)

// Ports of nodes. They are below those that Linux gives to outgoing connections (32768 and up): one of those
// would be taken by another process while its node is down.
const firstPort, lastPort = 10_000, 32_000

// nextPort begins anywhere, for the sake of others on this machine, and gives no port twice.
var nextPort = func() *atomic.Int32 {
	var n atomic.Int32
	n.Store(rand.Int32N(lastPort - firstPort))
	return &n
}()

// reserve reports whether no other process has reserved an address, and reserves it until this one exits. A port is
// unbound before its node starts and while it is down, and tests of several packages run at once.
func reserve(addr string) bool {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	if err = syscall.Bind(fd, &syscall.SockaddrUnix{Name: "@eggsfs-test-" + addr}); err != nil {
		syscall.Close(fd)
	}
	return err == nil
}

// FreeAddr finds a loopback port that is free for TCP and UDP, and that it gives to no other process.
func FreeAddr() (string, error) {
	for range lastPort - firstPort {
		addr := fmt.Sprintf("127.0.0.1:%d", firstPort+nextPort.Add(1)%(lastPort-firstPort))
		if !reserve(addr) {
			continue
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		u, uerr := net.ListenPacket("udp", addr)
		l.Close()
		if uerr == nil {
			u.Close()
			return addr, nil
		}
	}
	return "", errors.New("cluster: no free port")
}
