package node

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/probe"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// maxAskedPeers bounds how many remembered peers a starting node asks about itself. Gossip gives every peer the same
// view.
const maxAskedPeers = 8

// peers asks other nodes of the cluster by their addresses, so it works before this node has routes.
type peers struct {
	id     eggs.NodeID
	dir    *datadir.Dir
	seeds  []string
	prober probe.Prober
	log    *slog.Logger

	atStart *clusterView // what a peer knew at the start; nil once the disks are found
}

// clusterView is what one node knows about the members and their disks.
type clusterView struct {
	members []*wire.MemberStatus
	facts   *wire.Facts
}

// addressOf returns the last known address of a node, or "".
func (v *clusterView) addressOf(node eggs.NodeID) string {
	return cmp.Or(v.member(node).GetAddress(), clusterfacts.Node(v.facts, node).GetAddress())
}

func (v *clusterView) member(node eggs.NodeID) *wire.MemberStatus {
	for _, m := range v.members {
		if m.Id == uint64(node) {
			return m
		}
	}
	return nil
}

// askView returns the view of a seed or remembered peer, preferably of one that knows this node. It returns nil if
// none answers in time: after a power failure some node has to start first.
func (p *peers) askView(ctx context.Context) *clusterView {
	id := p.dir.Identity()
	addrs := id.PeerAddresses()
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	addrs = append(addrs[:min(len(addrs), maxAskedPeers)], id.OtherSeeds(ctx, p.seeds)...)
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	ctx, cancel := progress.WithTimeout(ctx, dialTimeout)
	defer cancel()
	answers := make(chan *wire.NodeStatus, len(addrs))
	for _, addr := range addrs {
		go func() { answers <- p.askStatus(ctx, addr) }()
	}
	var view *clusterView
	for range addrs {
		if st := <-answers; st != nil {
			view = &clusterView{members: st.Members, facts: st.Facts}
			if view.member(p.id) != nil || !id.LogExists && st.Facts.GetVersion() > 0 {
				break
			}
		}
	}
	return view
}

// askStatus returns the status of the node at addr, or nil if no node of this cluster answers there.
func (p *peers) askStatus(ctx context.Context, addr string) *wire.NodeStatus {
	ctx, cancel := progress.WithTimeout(ctx, dialTimeout)
	defer cancel()
	st, err := p.prober.StatusAt(ctx, addr)
	if err != nil || st.Cluster != uint64(p.dir.Identity().ClusterID()) {
		p.log.Debug("no status of this cluster", "addr", addr, "err", err)
		return nil
	}
	return st
}
