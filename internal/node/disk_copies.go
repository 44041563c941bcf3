package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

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

// ownView returns the view of this node, which is running.
func (n *Node) ownView() *clusterView {
	v := &clusterView{facts: n.router.Facts()}
	for _, nv := range n.gossip.View().Nodes {
		v.members = append(v.members, &wire.MemberStatus{Id: uint64(nv.ID), Address: nv.Addr})
	}
	return v
}

// findCopies returns, by path, why found disks must not be served: the node that they are recorded for serves them
// right now. If it does not, the disk has moved here. view may be nil.
func (n *Node) findCopies(view *clusterView, found map[string]string) map[string]error {
	copies := map[string]error{}
	if view == nil {
		return copies
	}
	asked := map[uint64]*wire.NodeStatus{}
	for path, text := range found {
		id, _ := eggs.ParseNodeID(text)
		f := clusterfacts.Disk(view.facts, uint64(id))
		if f == nil || f.Node == uint64(n.id) {
			continue
		}
		owner, ok := asked[f.Node]
		addr := view.addressOf(eggs.NodeID(f.Node))
		if !ok && addr != "" && !n.dir.Identity().IsOwnAddress(n.ctx, addr) {
			owner = n.askStatus(n.ctx, addr)
			asked[f.Node] = owner
		}
		if d := servedDisk(owner, f.Id); d != nil && owner.Id != uint64(n.id) {
			copies[path] = copyError(owner, d)
		}
	}
	return copies
}

// servedDisk returns the status of a disk if the node serves it, else nil.
func servedDisk(node *wire.NodeStatus, disk uint64) *wire.DiskStatus {
	for _, d := range node.GetDisks() {
		if d.Id == disk && d.Error == "" {
			return d
		}
	}
	return nil
}

func copyError(owner *wire.NodeStatus, d *wire.DiskStatus) error {
	return fmt.Errorf("it is a copy of disk %s, which node %s at %s serves as %s", eggs.DiskID(d.Id),
		display.ShortID(owner.Id), owner.Address, d.Path)
}

// resolveDiskConflicts handles disks that another node serves too, because it opened a copy while this node was
// unreachable, or the reverse. The node that opened the disk later withdraws it, and the other one records it as its
// own again. reported has the disks whose conflict was logged.
func (n *Node) resolveDiskConflicts(ctx context.Context, reported map[uint64]bool) {
	view, facts := n.gossip.View(), n.router.Facts()
	self, ok := view.Node(n.id)
	if !ok {
		return
	}
	mine := make(map[eggs.DiskID]bool, len(self.Disks))
	for _, d := range self.Disks {
		mine[d.ID] = true
	}
	isMine := func(d gossip.DiskInfo) bool { return mine[d.ID] }
	contested := false
	for _, nv := range view.Nodes {
		if nv.ID != n.id && nv.State == gossip.Alive && slices.ContainsFunc(nv.Disks, isMine) {
			contested = true
			n.yieldDisks(n.askStatus(ctx, nv.Addr), reported)
		}
	}
	if !contested && slices.ContainsFunc(facts.GetDisks(), func(f *wire.DiskFact) bool {
		return mine[eggs.DiskID(f.Id)] && !f.Retired && f.Node != uint64(n.id)
	}) {
		n.enrolAgain()
	}
}

// yieldDisks withdraws the disks that another node, which may be nil, has served for longer.
func (n *Node) yieldDisks(other *wire.NodeStatus, reported map[uint64]bool) {
	for _, d := range n.blocks.Disks() {
		theirs := servedDisk(other, d.Id)
		if theirs == nil || d.Error != "" || other.Id == uint64(n.id) {
			continue
		}
		opened := cmp.Or(theirs.Opened, other.Started) // released nodes open their disks only when they start
		order := cmp.Or(cmp.Compare(d.Opened, opened), cmp.Compare(uint64(n.id), other.Id))
		switch {
		case order > 0:
			n.blocks.Withdraw(eggs.DiskID(d.Id), copyError(other, theirs))
			n.gossip.Update()
		case !reported[d.Id]:
			reported[d.Id] = true
			n.events.add("error", fmt.Sprintf("node %s at %s has opened a copy of disk %s (%s); once it has stopped "+
				"serving the copy, run 'eggs scrub /' to rebuild the blocks that were written there",
				display.ShortID(other.Id), other.Address, eggs.DiskID(d.Id), d.Path))
		}
	}
}
