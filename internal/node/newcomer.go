package node

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/errkind"
	"eggsfs/wire"
)

// newcomer is a node that has no cluster yet. It decides whether --create-cluster may create one.
//
// The first seed creates the cluster only after every other seed has confirmed that it has none, by a hello without a
// cluster id. A seed that does not answer may be the only one that knows of the cluster, so a majority is not enough.
//
// With stale names, two nodes can each consider themselves the first seed. A node therefore stops confirming before it
// asks the others, so that at most one of the two gets all confirmations.
type newcomer struct {
	n         *Node
	candidate atomic.Bool // it is the first seed, and has --create-cluster
	done      atomic.Bool // it has a cluster now, or has given up
	evidence  string      // a seed that has reported a cluster

	waiting atomic.Pointer[string] // the obstacle of the last round
}

// seedAnswer is the result of a hello to a seed.
type seedAnswer struct {
	addr    string
	node    eggs.NodeID
	cluster eggs.ClusterID
	err     error
}

// listen answers hellos until the node serves.
func (c *newcomer) listen() {
	n := c.n
	server := wire.NewServer(wire.ServerConfig{Hello: n.hello, Admit: c.admit})
	n.onClose(server.Close)
	n.accept(wire.ALPNRPC, func(conn net.Conn) {
		select {
		case <-n.serving:
			n.rpc.ServeConn(conn)
		default:
			server.ServeConn(conn)
		}
	})
}

// admit confirms to another newcomer that this node has no cluster, and refuses all other peers.
func (c *newcomer) admit(_ net.Conn, peer *wire.Hello) error {
	refuse := func(text string) error { return eggs.E("node.Admit", eggs.Unavailable, text) }
	switch why := c.waiting.Load(); {
	case c.done.Load():
		return refuse("the node is starting")
	case peer.Node == 0 && why != nil:
		return refuse("the node has not joined a cluster yet: " + *why)
	case peer.Node == 0 || peer.Cluster != 0:
		return refuse("the node has not joined a cluster yet")
	case eggs.NodeID(peer.Node) == c.n.id:
		return refuse("the address leads to this node itself")
	case c.candidate.Load():
		return refuse("the node considers itself the first in --join, and waits to create the cluster")
	}
	if path, cluster := c.n.dir.Identity().DiskOfOtherCluster(); path != "" {
		return refuse(fmt.Sprintf("the node has not joined, but its disk %s belongs to cluster %s", path, cluster))
	}
	return nil
}

// seeds returns the addresses to ask in the next round. Names may resolve differently each time.
func (c *newcomer) seeds() []string {
	n, id := c.n, c.n.dir.Identity()
	c.candidate.Store(n.cfg.Bootstrap.CreateCluster && c.evidence == "" && id.IsOwnAddress(n.ctx, n.cfg.Join[0]))
	if !c.candidate.Load() {
		return id.OtherSeeds(n.ctx, n.cfg.Join)
	}
	// Another seed that resolves to this node is asked too: its name is stale, and its node has not confirmed.
	others := slices.Compact(slices.Sorted(slices.Values(n.cfg.Join)))
	return slices.DeleteFunc(others, func(addr string) bool { return addr == n.cfg.Join[0] })
}

// obstacle returns why this node may not create the cluster after the answers of one round, or "". The seeds that
// do not answer come first.
func (c *newcomer) obstacle(answers []seedAnswer) string {
	var silent, reasons []string
	reached := map[eggs.NodeID]string{}
	for _, a := range answers {
		if a.cluster != 0 {
			c.evidence = fmt.Sprintf("%s has reported cluster %s", a.addr, a.cluster)
		}
		switch other := reached[a.node]; {
		case errkind.IsSilence(a.err):
			silent = append(silent, display.Failure(a.addr, a.err))
		case a.err != nil:
			reasons = append(reasons, display.Failure(a.addr, a.err))
		case other != "":
			reasons = append(reasons, fmt.Sprintf("%s and %s lead to the same node", other, a.addr))
		case !c.candidate.Load():
			reasons = append(reasons, a.addr+" has not joined a cluster itself yet")
		default:
			reached[a.node] = a.addr
		}
	}
	reasons = append(silent, reasons...)
	var text string
	switch create := c.n.cfg.Bootstrap.CreateCluster; {
	case create && c.evidence != "":
		text = "waiting for a node to join; --create-cluster is ignored, since " + c.evidence
	case c.candidate.Load() && len(reasons) == 0:
		return ""
	case c.candidate.Load():
		text = "waiting to create the cluster until every other node in --join confirms that it has none"
	case create:
		text = fmt.Sprintf("waiting for a node to join; only %s may create the cluster, and that address does not "+
			"lead to this node", c.n.cfg.Join[0])
	case len(answers) == 0:
		text = "waiting for a node to join, but --join names only this one; the first node of a cluster is started " +
			"without --join, without a key, or with --create-cluster"
	default:
		text = "waiting for a node to join; the first node of a cluster is started without --join, or with " +
			"--create-cluster"
	}
	return strings.Join(append(reasons, text), "; ")
}
