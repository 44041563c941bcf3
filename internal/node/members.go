package node

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/raft/mesh"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/wire"
)

// watchMembers follows gossip, the groups and the facts, and tells each what it must know of the others.
func (n *Node) watchMembers(ctx context.Context) {
	n.joinGossip(ctx)
	asked := make(chan struct{}, 1)
	n.background(func(ctx context.Context) { // on its own: while the coordinator's leader hangs, routes must change
		ask := time.NewTicker(2 * time.Second) // facts, where this node holds no replica of them
		defer ask.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ask.C:
			}
			n.askFacts(ctx)
			select {
			case asked <- struct{}{}:
			default:
			}
		}
	})
	for {
		gossipChanged, groupsChanged := n.gossip.Changed(), n.replicas.host.Changed()
		factsChanged := n.replicas.cdcState.FactsChanged()
		n.updateRaftPeers()
		n.router.refresh()
		facts := n.router.Facts()
		if err := errors.Join(n.removedFromCluster(facts), n.followVersion(facts)); err != nil {
			n.fail(err)
		}
		select {
		case <-ctx.Done():
			return
		case <-gossipChanged:
		case <-groupsChanged:
		case <-factsChanged:
		case <-asked:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(routesEvery):
		}
	}
}

func (n *Node) askFacts(ctx context.Context) {
	if g := n.replicas.Group(eggs.CDCGroup); g != nil {
		if st := g.Status(); (st.State == "leader" || st.State == "follower") && st.Leader != 0 {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	facts, err := n.queryFacts(ctx)
	if err != nil {
		n.log.Debug("facts", "err", err)
		return
	}
	n.router.setFacts(facts)
}

// joinGossip dials the seeds and the nodes that this one knew, in the background, until one answers.
func (n *Node) joinGossip(ctx context.Context) {
	n.mu.Lock()
	addrs := append([]string(nil), n.cfg.Join...)
	for _, p := range n.identity.Peers {
		if _, addr, ok := strings.Cut(p, "="); ok {
			addrs = append(addrs, addr)
		}
	}
	n.mu.Unlock()
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] }) // see gossip.Join
	if len(addrs) == 0 {
		return
	}
	n.background(func(ctx context.Context) {
		for {
			met, err := n.gossip.Join(ctx, addrs)
			if met > 0 {
				return
			}
			n.log.Debug("gossip met nobody yet", "err", err)
			select {
			case <-ctx.Done():
				return
			case <-time.After(joinRetry):
			}
		}
	})
}

// updateRaftPeers informs the Raft host which nodes to connect to, which should lead, and which seem dead.
func (n *Node) updateRaftPeers() {
	view, facts := n.gossip.View(), n.router.Facts()
	in, addrs := meshInput(n.id, n.replicas.host, facts, view)
	n.rememberPeers(addrs)
	n.rememberRetired(facts)
	n.gossip.SetRoster(rosterOf(n.replicas.host, facts))
	// A new node, at version 0, needs no relay frames yet: it learns the leaders as it connects, and from nodes that
	// dial all others.
	if v := n.version.Load(); v > 0 && v < wire.LargeClusterVersion {
		n.replicas.host.SetPeers(slices.Collect(maps.Keys(addrs)))
	} else {
		plan := mesh.New(in)
		n.replicas.host.SetMesh(raftgroup.Mesh{Peers: plan.Peers, Witnesses: plan.Witnesses, Relays: plan.Relays})
	}
	prefer := make([]eggs.NodeID, eggs.Groups)
	for _, g := range facts.GetGroups() {
		if g.Group < eggs.Groups {
			prefer[g.Group] = eggs.NodeID(g.Leader)
		}
	}
	n.replicas.host.Prefer(prefer)
	for _, nv := range view.Nodes {
		if nv.ID != n.id {
			n.replicas.host.Hint(nv.ID, nv.State == gossip.Dead)
		}
	}
}

// rememberPeers writes the peers' addresses into node.json, for a start at which no node answers.
func (n *Node) rememberPeers(peers map[eggs.NodeID]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	known := map[string]string{}
	for _, p := range n.identity.Peers {
		id, addr, _ := strings.Cut(p, "=")
		known[id] = addr
	}
	changed := false
	for id, addr := range peers {
		if addr != "" && known[id.String()] != addr {
			known[id.String()], changed = addr, true
		}
	}
	if !changed {
		return
	}
	n.identity.Peers = nil
	for id, addr := range known {
		n.identity.Peers = append(n.identity.Peers, id+"="+addr)
	}
	slices.Sort(n.identity.Peers)
	if err := n.identity.save(n.cfg.Data); err != nil {
		n.log.Warn("cannot remember the peers' addresses", "err", err)
	}
}

// addrOf returns a node's address from gossip, or else the remembered one.
func (n *Node) addrOf(id eggs.NodeID) string {
	if n.gossip != nil {
		if nv, ok := n.gossip.View().Node(id); ok && nv.Addr != "" {
			return nv.Addr
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.identity.Peers {
		if name, addr, _ := strings.Cut(p, "="); name == id.String() {
			return addr
		}
	}
	return ""
}

// nodeInfo returns what this node reports by gossip.
func (n *Node) nodeInfo() gossip.NodeInfo {
	n.mu.Lock()
	info := gossip.NodeInfo{
		ID: n.id, Addr: n.identity.advertised(), Domain: n.identity.Domain, Roles: n.identity.Roles,
		Version: eggs.BuildVersion, Clock: n.clock.Now(), Start: n.start, Epoch: n.identity.Epoch,
	}
	if r := n.dataSpace.Load(); r != nil {
		info.Short, info.Full = r.short(n.cfg.Reserve), len(r.oversized) > 0
	}
	n.mu.Unlock()
	info.HTTP = n.WebAddr()
	if info.Domain == "" {
		info.Domain = n.id.String()
	}
	if n.blocks == nil {
		return info
	}
	for _, d := range n.blocks.Disks() {
		if d.Error != "" || d.Id == 0 {
			continue
		}
		if n.cfg.TestDiskSpace != nil {
			n.cfg.TestDiskSpace(d)
		}
		info.Disks = append(info.Disks, diskInfo(n.blocks, d))
	}
	return info
}

// aliveNodes returns which nodes are alive according to the routes. This one always is.
func (n *Node) aliveNodes() map[uint64]bool {
	alive := map[uint64]bool{}
	for _, x := range n.router.Routes().GetNodes() {
		alive[x.Id] = x.Alive
	}
	alive[uint64(n.id)] = true
	return alive
}
