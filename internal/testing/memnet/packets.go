package memnet

import (
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// socket sends and receives packets.
type socket struct {
	net    *Network
	addr   *net.UDPAddr
	in     chan packet
	closed chan struct{}
	once   sync.Once

	mu   sync.Mutex
	rngs map[string]*rand.Rand // by destination host
}

type packet struct {
	data []byte
	from net.Addr
}

// ListenPacket opens a port of this host for packets.
func (h *Host) ListenPacket(addr string) (net.PacketConn, error) {
	a, err := address(addr)
	if err != nil {
		return nil, err
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.net.assignPort(a)
	u := &net.UDPAddr{IP: a.IP, Port: a.Port}
	if h.net.sockets[u.String()] != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: u, Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	s := &socket{net: h.net, addr: u, in: make(chan packet, 256), closed: make(chan struct{})}
	s.rngs = map[string]*rand.Rand{}
	h.net.sockets[u.String()] = s
	return s, nil
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-s.in:
		return copy(b, p.data), p.from, nil
	case <-s.closed:
		return 0, nil, &net.OpError{Op: "read", Net: "udp", Addr: s.addr, Err: net.ErrClosed}
	}
}

// WriteTo sends a packet, which may be lost or overtaken.
func (s *socket) WriteTo(b []byte, to net.Addr) (int, error) {
	host, _, err := net.SplitHostPort(to.String())
	if err != nil {
		return 0, err
	}
	p := packet{append([]byte(nil), b...), s.addr}
	from := s.addr.IP.String()
	s.net.count(from, host, true, len(b))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rngs[host] == nil {
		s.rngs[host] = s.net.generator(s.addr.String() + " " + host)
	}
	if s.net.path(from, host).Lossy && s.rngs[host].IntN(3) == 0 {
		return len(b), nil
	}
	time.AfterFunc(s.net.delay(s.rngs[host], from, host), func() {
		s.net.mu.Lock()
		d := s.net.sockets[to.String()]
		s.net.mu.Unlock()
		if d == nil || s.net.cut(from, host) {
			return
		}
		select {
		case d.in <- p:
		default: // the reader is too slow: the packet is lost
		}
	})
	return len(b), nil
}

func (s *socket) Close() error {
	s.once.Do(func() {
		s.net.mu.Lock()
		delete(s.net.sockets, s.addr.String())
		s.net.mu.Unlock()
		close(s.closed)
	})
	return nil
}

func (s *socket) LocalAddr() net.Addr { return s.addr }

// Nobody here uses deadlines of packets.
func (s *socket) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (s *socket) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (s *socket) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
