package node

import (
	"context"
	"slices"

	"eggsfs/internal/node/authz"
	"eggsfs/wire"
)

// listClients returns this node's connections from clients.
func (n *Node) listClients(context.Context, *wire.ListClients) (wire.Message, error) {
	reply := &wire.ListClientsReply{}
	for _, p := range n.rpc.Peers() {
		if p.Hello.Node == 0 {
			reply.Connections = append(reply.Connections, connectionOf(p))
		}
	}
	return reply, nil
}

func connectionOf(p wire.Peer) *wire.ClientConnection {
	who := authz.PeerOf(p.Conn)
	c := &wire.ClientConnection{
		Address: p.Conn.RemoteAddr().String(), Software: softwareOf(p.Hello), Process: p.Hello.Process,
		Key: uint64(who.Key), KeyName: who.Name, Role: who.Role.String(), Since: p.Since.UnixNano(),
		Protocol: p.Hello.MaxVersion,
	}
	for method, at := range p.LastRequests {
		switch {
		case method == wire.MethodWatchRoutes:
			c.Watches = true
		case !slices.Contains(backgroundMethods, method):
			c.LastRequest = max(c.LastRequest, at.UnixNano())
		}
	}
	return c
}
