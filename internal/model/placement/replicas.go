package placement

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// RoleMeta is the bit of wire.NodeFact.Roles that lets a node hold replicas.
const RoleMeta uint32 = 1

// Input is everything that the placement of replicas depends on.
type Input struct {
	Facts    *wire.Facts
	Alive    map[uint64]bool         // by node, according to gossip
	Full     map[uint64]bool         // nodes that have no space for another replica
	Voters   func(g uint32) []uint64 // current voters of a group that is not recorded yet
	Busy     map[uint32]bool         // groups whose record is being executed
	MaxMoves int                     // concurrent moves; those off lost nodes wait only for each other
}

// PlanReplicas returns the group records that should replace those in the facts, each with the version that it
// replaces. It is a pure function. Repeated planning converges, because each decision reduces one of these quantities
// and increases none that is listed before it:
//
//  1. missing replicas
//  2. replicas on lost nodes, then on draining nodes
//  3. replicas of one group that share a failure domain
//  4. replica imbalance: the sum over all nodes of the squared number of replicas
//  5. leader imbalance, measured likewise
//
// Every group is counted as it will be after its move. A moving group is left alone unless its destination is down or
// full. Nodes that are down neither lose nor gain replicas: they either return or are declared lost. A full node gains
// only replicas that must have a new place and that no other node can take. A group never loses voters unless the
// configured number of replicas was lowered.
func PlanReplicas(in Input) []*wire.PutReplicas {
	p := newPlanner(in)
	p.cancelUnreachable()
	p.resize()
	p.replace(func(n *planNode) bool { return n.lost }, &p.lostBudget)
	p.replace(func(n *planNode) bool { return !n.eligible }, &p.budget)
	p.spread()
	p.balance()
	p.leaders()
	return p.changes()
}

type planNode struct {
	id       uint64
	domain   string
	eligible bool // may hold replicas
	lost     bool
	alive    bool
	full     bool
	load     int // replicas after all moves
	leads    int // groups that it should lead
}

type planGroup struct {
	old     *wire.PutReplicas // nil: not recorded
	next    *wire.PutReplicas
	busy    bool
	members []uint64 // nodes that hold a replica after the move
	voters  int      // current number of voters
	target  int      // desired number of voters
}

func (g *planGroup) moving() bool { return len(g.next.Learners)+len(g.next.Leaving) > 0 }

type planner struct {
	in     Input
	nodes  []*planNode // sorted by id
	byID   map[uint64]*planNode
	groups []*planGroup
	budget int // moves that may still start

	lostBudget int // the same for moves off lost nodes, which must not wait for transfers that restore nothing
}

func newPlanner(in Input) *planner {
	p := &planner{in: in, byID: map[uint64]*planNode{}, budget: in.MaxMoves, lostBudget: in.MaxMoves}
	eligible := 0
	for _, x := range in.Facts.Nodes {
		n := &planNode{
			id: x.Id, domain: x.Domain, lost: x.Lost || x.Removed, alive: in.Alive[x.Id], full: in.Full[x.Id],
			eligible: x.Roles&RoleMeta != 0 && !x.Draining && !x.Lost && !x.Removed,
		}
		if n.domain == "" {
			n.domain = eggs.NodeID(x.Id).String()
		}
		if n.eligible {
			eligible++
		}
		p.byID[n.id] = n
		p.nodes = append(p.nodes, n)
	}
	recorded := map[uint32]*wire.PutReplicas{}
	for _, g := range in.Facts.Groups {
		recorded[g.Group] = g
	}
	configured := max(int(in.Facts.Replicas), 1)
	for id := range uint32(eggs.Groups) {
		g := &planGroup{old: recorded[id], busy: in.Busy[id]}
		if old := g.old; old != nil {
			g.next = &wire.PutReplicas{
				Group: id, Voters: slices.Clone(old.Voters), Learners: slices.Clone(old.Learners),
				Leaving: slices.Clone(old.Leaving), Leader: old.Leader, Version: old.Version,
			}
		} else if v := in.Voters(id); len(v) > 0 && p.knows(v) {
			g.next = &wire.PutReplicas{Group: id, Voters: slices.Clone(v)}
		} else {
			continue
		}
		g.voters = len(g.next.Voters)
		for _, m := range slices.Concat(g.next.Voters, g.next.Learners) {
			if !slices.Contains(g.next.Leaving, m) {
				p.addMember(g, m)
			}
		}
		// Late in a move, both the new and the leaving member vote.
		g.target = max(wantedVoters(configured, eligible), min(g.voters, len(g.members), configured))
		if g.moving() && g.voters >= g.target { // the budget does not limit the growth of groups
			p.budget--
			if slices.ContainsFunc(g.next.Leaving, func(id uint64) bool { return p.node(id).lost }) {
				p.lostBudget--
			}
		}
		p.groups = append(p.groups, g)
	}
	return p
}

// knows reports whether all these nodes are in the facts. The groups of a new cluster exist before its first node is
// recorded.
func (p *planner) knows(nodes []uint64) bool {
	return !slices.ContainsFunc(nodes, func(id uint64) bool { return p.byID[id] == nil })
}

// wantedVoters returns how many voters a group should have: the largest odd number that exceeds neither the configured
// replicas nor the number of nodes. A group of two voters is less available than a group of one.
func wantedVoters(replicas, nodes int) int {
	want := min(replicas, nodes)
	if want%2 == 0 {
		want--
	}
	return max(want, 1)
}

func (p *planner) node(id uint64) *planNode {
	if n := p.byID[id]; n != nil {
		return n
	}
	return &planNode{id: id, lost: true} // not a member of the cluster
}

func (p *planner) addMember(g *planGroup, id uint64) {
	g.members = append(g.members, id)
	p.node(id).load++
}

// removeMember marks a member as leaving. A learner is dropped immediately.
func (p *planner) removeMember(g *planGroup, id uint64) {
	g.members = without(g.members, id)
	p.node(id).load--
	g.next.Learners = without(g.next.Learners, id)
	g.next.Leaving = append(g.next.Leaving, id)
}

func (p *planner) addLearner(g *planGroup, id uint64) {
	g.next.Leaving = without(g.next.Leaving, id)
	g.next.Learners = append(g.next.Learners, id)
	p.addMember(g, id)
}

func without(ids []uint64, id uint64) []uint64 {
	return slices.DeleteFunc(ids, func(x uint64) bool { return x == id })
}

// cancelUnreachable cancels moves to nodes that are down or must not hold replicas, and to full nodes if there is an
// alternative.
func (p *planner) cancelUnreachable() {
	for _, g := range p.groups {
		if g.busy {
			continue
		}
		for _, l := range slices.Clone(g.next.Learners) {
			if n := p.node(l); !n.alive || !n.eligible || n.full && p.hasAlternative(g) {
				p.removeMember(g, l)
			}
		}
	}
}

// hasAlternative reports whether a group can do without a learner: a leaving voter may stay, or another node has space.
func (p *planner) hasAlternative(g *planGroup) bool {
	other := p.candidate(g, 0)
	return other != nil && !other.full || slices.ContainsFunc(g.next.Leaving, func(id uint64) bool {
		return p.node(id).eligible && slices.Contains(g.next.Voters, id)
	})
}

// resize brings every group to its target size. It prefers keeping a leaving voter to adding a new member, and that to
// keeping a voter that must leave, of which lost ones come last.
func (p *planner) resize() {
	for _, g := range p.groups {
		if g.busy {
			continue
		}
		keep := func(ok func(*planNode) bool) {
			for _, l := range slices.Clone(g.next.Leaving) {
				if len(g.members) < g.target && slices.Contains(g.next.Voters, l) && ok(p.node(l)) {
					g.next.Leaving = without(g.next.Leaving, l)
					p.addMember(g, l)
				}
			}
		}
		keep(func(n *planNode) bool { return n.eligible })
		for len(g.members) < g.target {
			next := p.candidate(g, 0)
			if next == nil {
				break
			}
			p.addLearner(g, next.id)
		}
		keep(func(n *planNode) bool { return n.alive && !n.lost })
		keep(func(n *planNode) bool { return !n.lost })
		keep(func(*planNode) bool { return true })
		for len(g.members) > g.target {
			p.removeMember(g, p.worst(g).id)
		}
	}
}

// candidate chooses a node for an additional replica: one that is not full, then in the failure domain with the fewest
// members of the group, then with the fewest replicas. It ignores the member from, which is being replaced. It returns
// nil if no node qualifies.
func (p *planner) candidate(g *planGroup, from uint64) *planNode {
	var best *planNode
	for _, n := range p.nodes {
		if !n.eligible || !n.alive || slices.Contains(g.members, n.id) || slices.Contains(g.next.Voters, n.id) ||
			slices.Contains(g.next.Leaving, n.id) {
			continue
		}
		if best != nil && n.full != best.full {
			if best.full {
				best = n
			}
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(p.sameDomain(n, g.members, from), p.sameDomain(best, g.members, from)),
			cmp.Compare(n.load, best.load)) < 0 {
			best = n
		}
	}
	return best
}

// worst returns the member to remove first: one that must leave, then one that is down, then one that shares its
// failure domain, then the one with the most replicas.
func (p *planner) worst(g *planGroup) *planNode {
	var worst *planNode
	rank := func(n *planNode) int {
		switch {
		case n.lost:
			return 0
		case !n.eligible:
			return 1
		case !n.alive:
			return 2
		}
		return 3
	}
	for _, id := range g.members {
		n := p.node(id)
		if worst == nil || cmp.Or(cmp.Compare(rank(n), rank(worst)),
			-cmp.Compare(p.sameDomain(n, g.members, 0), p.sameDomain(worst, g.members, 0)),
			-cmp.Compare(n.load, worst.load), cmp.Compare(n.id, worst.id)) < 0 {
			worst = n
		}
	}
	return worst
}

// sameDomain counts the nodes in ids that share the failure domain of n, excluding n and from.
func (p *planner) sameDomain(n *planNode, ids []uint64, from uint64) (count int) {
	for _, id := range ids {
		if id != n.id && id != from && p.node(id).domain == n.domain {
			count++
		}
	}
	return count
}

// mayMove reports whether a group's move may begin within a budget.
func (g *planGroup) mayMove(budget int) bool { return budget > 0 && !g.busy && !g.moving() }

func (p *planner) move(g *planGroup, from, to *planNode) {
	if p.budget--; from.lost {
		p.lostBudget--
	}
	p.addLearner(g, to.id)
	p.removeMember(g, from.id)
}

// replace starts moving replicas off the nodes that must selects, one replica per group at a time.
func (p *planner) replace(must func(*planNode) bool, budget *int) {
	for _, g := range p.groups {
		if !g.mayMove(*budget) {
			continue
		}
		for _, id := range g.members {
			from := p.node(id)
			if !must(from) {
				continue
			}
			if to := p.candidate(g, id); to != nil {
				p.move(g, from, to)
				break
			}
		}
	}
}

// spread moves replicas out of failure domains that hold several replicas of one group.
func (p *planner) spread() {
	for _, g := range p.groups {
		if !g.mayMove(p.budget) {
			continue
		}
		for _, id := range g.members {
			from := p.node(id)
			to := p.candidate(g, id)
			if to != nil && !to.full && from.eligible && from.alive &&
				p.sameDomain(to, g.members, id) < p.sameDomain(from, g.members, id) {
				p.move(g, from, to)
				break
			}
		}
	}
}

// balance moves replicas from the most loaded nodes to nodes with at least two fewer. It prefers followers, and never
// makes more replicas of a group share a failure domain. It does nothing while there are only enough nodes for one
// voter per group, because the cluster would just depend on more nodes. It also waits while a node with replicas is
// down: if that is declared lost, its replicas go to the least loaded nodes, such as its replacement.
func (p *planner) balance() {
	if len(p.groups) > 0 && p.groups[0].target == 1 && p.in.Facts.Replicas > 1 {
		return
	}
	if slices.ContainsFunc(p.nodes, func(n *planNode) bool { return n.load > 0 && !n.alive }) {
		return
	}
	for p.budget > 0 && p.balanceOne() {
	}
}

func (p *planner) balanceOne() bool {
	usable := slices.DeleteFunc(slices.Clone(p.nodes), func(n *planNode) bool { return !n.eligible || !n.alive })
	slices.SortStableFunc(usable, func(a, b *planNode) int { return -cmp.Compare(a.load, b.load) })
	for _, from := range usable {
		for i := len(usable) - 1; i >= 0 && from.load-usable[i].load >= 2; i-- {
			to := usable[i]
			if to.full {
				continue
			}
			var best *planGroup
			for _, g := range p.groups {
				if !g.mayMove(p.budget) || !slices.Contains(g.members, from.id) || slices.Contains(g.members, to.id) {
					continue
				}
				if p.sameDomain(to, g.members, from.id) > p.sameDomain(from, g.members, from.id) {
					continue
				}
				if best == nil || best.next.Leader == from.id && g.next.Leader != from.id {
					best = g
				}
			}
			if best != nil {
				p.move(best, from, to)
				return true
			}
		}
	}
	return false
}

// changes returns the records that changed.
func (p *planner) changes() []*wire.PutReplicas {
	var list []*wire.PutReplicas
	for _, g := range p.groups {
		if g.old == nil || !slices.Equal(g.old.Learners, g.next.Learners) ||
			!slices.Equal(g.old.Leaving, g.next.Leaving) || g.old.Leader != g.next.Leader {
			list = append(list, g.next)
		}
	}
	return list
}
