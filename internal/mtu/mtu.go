// Package mtu detects a network path that silently drops large packets, as after an MTU mismatch. Such a path accepts
// connections and then stalls, like a hung server. The difference is that it works with small segments.
package mtu

import (
	"cmp"
	"context"
	"net"
	"syscall"

	"eggsfs/wire"
)

// smallSegment is a TCP segment size, in bytes, that passes tunnels and the smallest MTU of IPv6.
const smallSegment = 1000

// Advice says what to do about a mismatch.
const Advice = "give both hosts the same MTU, and every switch port between them at least that: 'ip link' shows it, " +
	"and 'ping -M do -s SIZE HOST' tests it"

// Mismatch reports whether an exchange works only with small segments. The exchange must dial by the given network,
// fill whole packets, and give up when it stalls. Small and normal segments take turns, so that neither random
// loss nor a server that starts or stops is a mismatch.
func Mismatch(exchange func(wire.Network) error) bool {
	small := smallSegments{wire.Machine}
	for range 2 {
		if exchange(small) != nil || exchange(wire.Machine) == nil {
			return false
		}
	}
	return exchange(small) == nil
}

// smallSegments announces a small maximum segment size, which limits both directions.
type smallSegments struct{ wire.Network }

func (smallSegments) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var refused error
		err := c.Control(func(fd uintptr) {
			refused = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, smallSegment)
		})
		return cmp.Or(err, refused)
	}}
	return d.DialContext(ctx, "tcp", addr)
}
