package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"syscall"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/authz"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/links"
	"eggsfs/internal/node/probe"
	"eggsfs/internal/node/views"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// dialTimeout is how long a dial may make no progress. Then the peer counts as unreachable.
const dialTimeout = probe.DialTimeout

// portTries is how many ports a node tries for port 0. The kernel checks only that the port is free for TCP.
const portTries = 10

func (n *Node) self() auth.Identity { return auth.Identity{Node: n.id} }

func (n *Node) prober() probe.Prober { return probe.Prober{Network: n.cfg.Network, Key: n.key} }

// listen takes the node's one address, TCP and UDP.
func (n *Node) listen() error {
	conf, err := n.key.ServerTLS(n.self(), wire.ALPNRPC, wire.ALPNRaft, wire.ALPNGossip, wire.ALPNBlock, links.ALPN)
	if err != nil {
		return err
	}
	id := n.dir.Identity()
	_, port, _ := net.SplitHostPort(id.Listen)
	for tries := 1; ; tries++ {
		n.listener, err = wire.Listen(n.cfg.Network, id.Listen, conf, id.BlockTLS != "on", n.log)
		if err != nil {
			return err
		}
		addr := n.listener.Addr().String()
		if n.udp, err = n.cfg.Network.ListenPacket(addr); err == nil {
			break
		}
		n.listener.Close()
		if port != "0" || !errors.Is(err, syscall.EADDRINUSE) || tries == portTries {
			return &eggs.Error{Op: "node.Listen", Name: addr, Kind: eggs.IO, Err: err}
		}
	}
	n.onClose(func() { n.listener.Close() })
	n.onClose(func() { n.udp.Close() })
	if port == "0" {
		return n.dir.Update(func(id *datadir.Identity) bool {
			id.Listen = n.listener.Addr().String()
			return true
		})
	}
	return nil
}

// dial connects to an address over TLS for one protocol.
func (n *Node) dial(ctx context.Context, addr, alpn string) (net.Conn, error) {
	conf, err := n.key.ClientTLS(n.self(), alpn)
	if err != nil {
		return nil, err
	}
	ctx, cancel := progress.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return wire.DialTLS(ctx, n.cfg.Network, addr, conf)
}

// dialRPC connects to the node at an address, with this process's hello.
func (n *Node) dialRPC(ctx context.Context, addr string) (*wire.Conn, error) {
	return wire.Dial(ctx, wire.DialConfig{
		Addr: addr, Hello: n.hello(),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, addr, wire.ALPNRPC) },
	})
}

// accept hands the connections of one protocol to serve, until the listener closes. What nodes say to each other is for
// the cluster's own key.
func (n *Node) accept(alpn string, serve func(net.Conn)) {
	ln := n.listener.ALPN(alpn)
	n.wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			who := authz.PeerOf(conn)
			if _, secure := conn.(*tls.Conn); secure && who.Role != auth.Operator &&
				(alpn == wire.ALPNRaft || alpn == wire.ALPNGossip || alpn == links.ALPN) {
				n.log.Warn("refused a connection", "from", conn.RemoteAddr(), "err", authz.Forbidden(who, alpn))
				conn.Close()
				continue
			}
			go serve(conn)
		}
	})
}

// serve begins to answer requests.
func (n *Node) serve() error {
	keys := n.newKeyList()
	n.rpc = wire.NewServer(wire.ServerConfig{
		Hello: n.hello, Logger: n.log, Guard: authz.GuardOf,
		MaxConns: connLimit(&n.cfg), Background: backgroundMethods,
		Admit: func(conn net.Conn, peer *wire.Hello) error {
			if err := n.admit(conn, peer); err != nil {
				return err
			}
			return keys.admit(authz.PeerOf(conn))
		},
	})
	n.views = views.NewServer(n.ctx, views.Config{
		Replicas: n.replicas, Temp: n.tempConfig(),
		ShortOfSpace: func() bool { return n.dir.Space().Short(n.cfg.Reserve) },
	})
	n.handle(n.rpc)
	unary(n.rpc, wire.MethodRenewKey, keys.renew)
	n.onClose(func() { n.rpc.Close() })
	n.accept(wire.ALPNRPC, n.rpc.ServeConn)
	n.accept(wire.ALPNBlock, keys.serveBlocks)
	n.background(func(ctx context.Context) { keys.watch(ctx, n.rpc) })
	n.accept(wire.ALPNRaft, func(c net.Conn) {
		t, ok := c.(*tls.Conn)
		if !ok {
			c.Close()
			return
		}
		peer, err := auth.PeerOf(t.ConnectionState())
		if err != nil || peer.Node == 0 {
			n.log.Warn("a client tried to speak raft", "from", c.RemoteAddr(), "err", err)
			c.Close()
			return
		}
		keys.serveRaft(c, peer.Node)
	})
	return nil
}

// admit refuses a peer whose certificate is that of another node, and a node that does not speak the cluster's protocol
// version. Clients may be older.
func (n *Node) admit(conn net.Conn, peer *wire.Hello) error {
	t, ok := conn.(*tls.Conn)
	if !ok {
		return eggs.E("node.Admit", eggs.Permission, "requests need TLS")
	}
	who, err := auth.PeerOf(t.ConnectionState())
	if err != nil {
		return err
	}
	if who.Node != eggs.NodeID(peer.Node) {
		return &eggs.Error{
			Op: "node.Admit", Name: eggs.NodeID(peer.Node).String(), Kind: eggs.Permission,
			Err: fmt.Errorf("the certificate is that of %s", who),
		}
	}
	if peer.Start != 0 { // a node's client sends no start, and may dial its own node
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		n.clones.meet(peer, host) // it is admitted, so that it gets this process's hello
	}
	if peer.Node != 0 {
		return wire.CheckCluster(n.protocol(), peer.MinVersion, peer.MaxVersion)
	}
	return nil
}

// findAddress finds the address that others dial when this node listens on all addresses. It does so at each start,
// as a machine may get another address.
func (n *Node) findAddress() error {
	id := n.dir.Identity()
	host, port, err := net.SplitHostPort(id.Listen)
	if err != nil || !probe.Unspecified(id.Listen) || id.Advertise != "" && !probe.Unspecified(id.Advertise) {
		return n.dir.Update(func(id *datadir.Identity) bool {
			id.Found = ""
			return false
		})
	}
	addr, err := probe.FindAddress(n.ctx, n.cfg.Join, host == "0.0.0.0")
	if err != nil {
		err = &eggs.Error{
			Op: "node.Listen", Name: id.Listen, Kind: eggs.Invalid,
			Err: fmt.Errorf("%w; say with --advertise HOST:PORT what others are to dial", err),
		}
		if !id.LogExists {
			return err
		}
		n.events.add("warn", err.Error()) // so far it served its own machine, and it still can
		return nil
	}
	found := net.JoinHostPort(addr.String(), port)
	n.events.add("info", fmt.Sprintf("listening on %s; others dial %s (--advertise changes that)", id.Listen, found))
	return n.dir.Update(func(id *datadir.Identity) bool {
		id.Found = found
		return true
	})
}
