package links

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Counters are cumulative counts of one end of a connection.
type Counters struct {
	Sent, Received uint64 // bytes of all programs on the connection's network interface
	Retransmitted  uint64 // segments of the connection
}

// KernelCounters returns the counters of a TCP connection, also below TLS.
func KernelCounters(conn net.Conn) (Counters, error) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return KernelCounters(wrapper.NetConn())
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return Counters{}, errors.ErrUnsupported
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return Counters{}, err
	}
	var info *unix.TCPInfo
	closed := raw.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if err := cmp.Or(closed, err); err != nil {
		return Counters{}, fmt.Errorf("reading TCP_INFO: %w", err)
	}
	self, err := procfs.Self()
	if err != nil {
		return Counters{}, err
	}
	table, err := self.NetDev()
	if err != nil {
		return Counters{}, err
	}
	c := interfaceBytes(table, interfaceOf(tcp.LocalAddr().(*net.TCPAddr).IP))
	c.Retransmitted = uint64(info.Total_retrans)
	return c, nil
}

// interfaceOf returns the name of the interface that has an address, or "" if that is unknown. A routed host may keep
// its address on a loopback or dummy interface, which carries nothing; those have no multicast.
func interfaceOf(ip net.IP) string {
	all, _ := net.Interfaces() // none in a sandbox without netlink
	for _, i := range all {
		addrs, _ := i.Addrs() // none if it has just been removed
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) && i.Flags&net.FlagMulticast != 0 {
				return i.Name
			}
		}
	}
	return ""
}

// interfaceBytes returns the traffic of an interface. For "" it adds up all but loopback.
func interfaceBytes(table procfs.NetDev, want string) (c Counters) {
	for name, traffic := range table {
		if name != "lo" && name == cmp.Or(want, name) {
			c.Received += traffic.RxBytes
			c.Sent += traffic.TxBytes
		}
	}
	return c
}
