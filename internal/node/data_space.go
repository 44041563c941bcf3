package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/model/verbs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// noDataSpace is the operation of the error that data directories are full. Disks for blocks have others.
const noDataSpace = "node.Room"

// needsDataSpace reports whether a request lets the metadata grow. The scratch file of a repair lasts only minutes.
func needsDataSpace(ctx context.Context, r *wire.ShardRequest) bool {
	isScratch := func(v *wire.Verb) bool { return len(v.GetInitiateSpan().GetLabels()) > 0 }
	return verbs.Grows(r) && (wire.Guarded(ctx) || !slices.ContainsFunc(r.Verbs, isScratch))
}

// refuseWithoutSpace fails with Kind NoSpace when a request needs space and a majority of the group's replicas is
// short of it. A minority does not stop the group.
func (n *Node) refuseWithoutSpace(id eggs.GroupID, grows bool) error {
	if !grows {
		return nil
	}
	g := n.replicas.Group(id)
	if g == nil {
		return nil
	}
	short := n.shortNodes()
	if len(short) == 0 {
		return nil
	}
	voters := g.Status().Voters
	count := countShort(voters, short)
	if count == 0 {
		return nil
	}
	return eggs.E(noDataSpace, eggs.NoSpace, fmt.Sprintf("%d of the %d nodes that hold this group have no space "+
		"left for log and state in their data directories: remove files, or free up space there", count, len(voters)))
}

// countShort counts the voters that are short of space. It returns 0 while the others are a majority.
func countShort(voters []uint64, short map[uint64]bool) (count int) {
	for _, v := range voters {
		if short[v] {
			count++
		}
	}
	if len(voters)-count > len(voters)/2 {
		return 0
	}
	return count
}

// lowShards returns the shards that have no majority without the voters that are low on space.
func lowShards(view *gossip.View, facts *wire.Facts) (shards []byte) {
	low := map[uint64]bool{}
	for i := range view.Nodes {
		if nv := &view.Nodes[i]; nv.Low {
			low[uint64(nv.ID)] = true
		}
	}
	for _, g := range facts.GetGroups() {
		if g.Group < eggs.Shards && countShort(g.Voters, low) > 0 {
			shards = append(shards, byte(g.Group))
		}
	}
	return shards
}

// shortNodes returns the members that report by gossip that they are short of space for log and state.
func (n *Node) shortNodes() map[uint64]bool {
	var short map[uint64]bool
	for _, nv := range n.gossip.View().Nodes {
		if nv.Short {
			if short == nil {
				short = map[uint64]bool{}
			}
			short[uint64(nv.ID)] = true
		}
	}
	return short
}

// diskEvery is the time between reports of free space.
const diskEvery = 3 * time.Second

// reportDisks reports the free space of this node's disks to the others.
func (n *Node) reportDisks(ctx context.Context) {
	tick := time.NewTicker(diskEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		r := n.dir.Space()
		r.Oversized = n.replicas.host.Oversized()
		n.dataSpace.Store(&r)
		n.gossip.Update()
	}
}

// tempConfig returns temporary storage in the data directory. It refuses to write well before the node would be short
// of space for log and state.
func (n *Node) tempConfig() spill.Config {
	return spill.Config{Path: n.cfg.Data, Allow: func() error {
		space := n.dir.Space()
		if space.Free -= space.Free / 3; space.Short(n.cfg.Reserve) {
			return eggs.E("", eggs.NoSpace, "node "+n.id.String()+" keeps the remaining space for log and state")
		}
		return nil
	}}
}
