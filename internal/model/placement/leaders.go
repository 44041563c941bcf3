package placement

import "slices"

// leaders chooses the preferred leader of each group among its remaining members, avoiding draining nodes if possible.
// Nodes lead the same number of groups, within one. A node that is down remains the preferred leader and takes over
// again when it returns.
func (p *planner) leaders() {
	for _, g := range p.groups {
		if g.busy {
			if n := p.byID[g.next.Leader]; n != nil {
				n.leads++
			}
			continue
		}
		if g.next.Leader != 0 && p.mayLead(g, p.node(g.next.Leader)) {
			p.node(g.next.Leader).leads++
		} else {
			g.next.Leader = 0
		}
	}
	for _, g := range p.groups {
		if g.busy || g.next.Leader != 0 {
			continue
		}
		var best *planNode
		for _, id := range g.members {
			if n := p.node(id); p.mayLead(g, n) && (best == nil || n.leads < best.leads) {
				best = n
			}
		}
		if best != nil {
			best.leads++
			g.next.Leader = best.id
		}
	}
	for p.balanceLeaders() {
	}
}

// mayLead reports whether n can be chosen: it remains a member, and it is eligible unless no member is.
func (p *planner) mayLead(g *planGroup, n *planNode) bool {
	if !slices.Contains(g.members, n.id) {
		return false
	}
	return n.eligible || !slices.ContainsFunc(g.members, func(id uint64) bool { return p.node(id).eligible })
}

// balanceLeaders moves one leadership from a node with many to one with at least two fewer, and reports whether it did.
// If the two share no group, the transfer goes through the shortest chain of other nodes. Nodes that lead the most
// groups are tried first.
func (p *planner) balanceLeaders() bool {
	var leaders []*planNode
	for _, n := range p.nodes {
		if n.leads > 0 {
			leaders = append(leaders, n)
		}
	}
	slices.SortStableFunc(leaders, func(a, b *planNode) int { return b.leads - a.leads })
	return slices.ContainsFunc(leaders, p.shiftLeader)
}

// shiftLeader searches breadth first for a chain of groups in which each can be led by the next node.
func (p *planner) shiftLeader(from *planNode) bool {
	type step struct {
		group *planGroup
		prev  uint64
	}
	seen := map[uint64]step{from.id: {}}
	queue := []uint64{from.id}
	for len(queue) > 0 {
		at := queue[0]
		queue = queue[1:]
		if n := p.node(at); from.leads-n.leads >= 2 {
			for at != from.id {
				s := seen[at]
				s.group.next.Leader = at
				at = s.prev
			}
			from.leads--
			n.leads++
			return true
		}
		for _, g := range p.groups {
			if g.busy || g.next.Leader != at {
				continue
			}
			for _, id := range g.members {
				n := p.node(id)
				if _, ok := seen[id]; !ok && n.eligible && n.alive && p.mayLead(g, n) {
					seen[id] = step{g, at}
					queue = append(queue, id)
				}
			}
		}
	}
	return false
}
