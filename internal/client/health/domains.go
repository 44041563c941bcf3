package health

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
)

// domains returns the failure domain of each node. A node without one is a domain of its own.
func (e *diagnosis) domains() map[uint64]string {
	domains := make(map[uint64]string, len(e.facts.Nodes))
	for _, n := range e.facts.Nodes {
		domains[n.Id] = cmp.Or(n.Domain, eggs.NodeID(n.Id).String())
	}
	return domains
}

// domainSpace reports when full or closed disks leave too few failure domains for the span policy. Shards count the
// files that depend on one node, so this covers what they can't see: domains of several nodes.
func (e *diagnosis) domainSpace() {
	if e.diskShortage != "" || len(e.facts.MemberDisks()) < safety.SurvivingDomains {
		return
	}
	domains, nodes, shared := e.domains(), map[string]uint64{}, false
	for _, f := range e.facts.Disks {
		if domain := domains[f.Node]; !f.Retired {
			shared, nodes[domain] = shared || nodes[domain] != 0 && nodes[domain] != f.Node, f.Node
		}
	}
	if !shared {
		return
	}
	for _, k := range e.spanPolicy() {
		all, open := map[string]int{}, map[string]int{}
		var short shortage
		for f, state := range e.diskStates(k) {
			all[domains[f.Node]]++
			if state == diskFull || state == diskClosed {
				short.add(state)
			} else { // an outage is reported by itself
				open[domains[f.Node]]++
			}
		}
		if survivesDomain(all, k.Parity) && !survivesDomain(open, k.Parity) {
			e.problem(ofCluster("too-few-domains"), false, short.remedy()+"; the nodes then spread these files",
				"new files don't survive the loss of a failure domain: too few domains have disks that take "+
					"new blocks for %s%s", k.Parity, short)
			return
		}
	}
}

// survivesDomain reports whether a span fits on these numbers of disks with no more blocks in a domain than it has
// parity.
func survivesDomain(disks map[string]int, p eggs.Parity) bool {
	blocks := 0
	for _, n := range disks {
		blocks += min(n, int(p.P))
	}
	return blocks >= p.Blocks()
}
