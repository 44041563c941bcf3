package client

import "eggsfs/eggs"

// Hosts returns the host names of the nodes. A node that does not answer has the name that it last recorded. Nodes
// older than protocol 7 have none.
func (s *ClusterStatus) Hosts() map[eggs.NodeID]string {
	hosts, version := map[eggs.NodeID]string{}, uint64(0)
	for _, n := range s.Nodes {
		if n.Facts.GetVersion() <= version {
			continue
		}
		version = n.Facts.Version
		for _, f := range n.Facts.Nodes {
			if f.Host != "" {
				hosts[eggs.NodeID(f.Id)] = f.Host
			}
		}
	}
	for _, n := range s.Nodes {
		if n.Host != "" {
			hosts[eggs.NodeID(n.Id)] = n.Host
		}
	}
	return hosts
}
