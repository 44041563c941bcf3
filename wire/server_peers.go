package wire

import (
	"maps"
	"net"
	"time"
)

// Peer describes one connection of a Server.
type Peer struct {
	Conn         net.Conn
	Hello        *Hello
	Since        time.Time
	LastRequests map[Method]time.Time // when each method last reached its handler
	Requests     uint64               // how many have, without those of ServerConfig.Background
}

// Peers returns the open connections, in no particular order.
func (s *Server) Peers() []Peer {
	var peers []Peer
	for _, sc := range s.connections() {
		sc.mu.Lock()
		peers = append(peers, Peer{
			Conn: sc.conn, Hello: sc.peer, Since: sc.since, LastRequests: maps.Clone(sc.latest), Requests: sc.requests,
		})
		sc.mu.Unlock()
	}
	return peers
}

func (s *Server) connections() []*serverConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := make([]*serverConn, 0, len(s.conns))
	for sc := range s.conns {
		conns = append(conns, sc)
	}
	return conns
}
