package node

import (
	"context"
	"net"

	"eggsfs/gossip"
	"eggsfs/internal/metrics"
	"eggsfs/internal/node/links"
	"eggsfs/wire"
)

// openLinks begins to answer other nodes' probes of this node's network link.
func (n *Node) openLinks() error {
	n.tasks.links = links.New(links.Config{
		Self: links.Peer{ID: n.id, Addr: n.Addr()}, Peers: n.linkPeers, Moved: n.blockBytes,
		Network: n.cfg.Network, Counters: links.KernelCounters, Event: n.events.add, Logger: n.log,
		Dial: func(ctx context.Context, network wire.Network, addr string) (net.Conn, error) {
			conf, err := n.key.ClientTLS(n.self(), links.ALPN)
			if err != nil {
				return nil, err
			}
			conf = conf.Clone()
			conf.DynamicRecordSizingDisabled = true // the first record must fill a jumbo frame
			return wire.DialTLS(ctx, network, addr, conf)
		},
	})
	n.accept(links.ALPN, func(c net.Conn) { n.tasks.links.Serve(n.ctx, c) })
	return nil
}

// watchLinks probes the link of another node. The kernel has no counters for a simulated network.
func (n *Node) watchLinks(ctx context.Context) {
	if n.cfg.Network == wire.Machine {
		n.tasks.links.Run(ctx)
	}
}

func (n *Node) linkPeers() (peers []links.Peer) {
	for _, nv := range n.gossip.View().Nodes {
		if nv.State == gossip.Alive && nv.ID != n.id {
			peers = append(peers, links.Peer{ID: nv.ID, Addr: nv.Addr, Start: nv.Start})
		}
	}
	return peers
}

func (n *Node) blockBytes() (sum uint64) {
	for _, d := range n.blocks.Stats() {
		sum += d.BytesIn + d.BytesOut
	}
	return sum
}

func (n *Node) measureLinks(to metrics.Sink) {
	s := n.tasks.links.Status()
	if s.Peer.ID == 0 {
		return
	}
	to.Value(metrics.LinkFaulty, metrics.Truth(s.Problem != nil), s.Peer.Addr)
	to.Value(metrics.LinkRoundTrip, s.RTT.Seconds(), s.Peer.Addr)
	to.Value(metrics.LinkLoss, s.Loss, s.Peer.Addr)
	if s.Rate > 0 {
		to.Value(metrics.LinkRate, s.Rate, s.Peer.Addr)
	}
}
