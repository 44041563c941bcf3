package health

import (
	"cmp"

	"eggsfs/eggs"
)

// domains returns the failure domain of each node. A node without one is a domain of its own.
func (e *diagnosis) domains() map[uint64]string {
	domains := make(map[uint64]string, len(e.facts.Nodes))
	for _, n := range e.facts.Nodes {
		domains[n.Id] = cmp.Or(n.Domain, eggs.NodeID(n.Id).String())
	}
	return domains
}
