package node

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// writes returns the version in which this node's shards write entries.
func (n *Node) writes() uint32 { return wire.Writes(n.version.Load()) }

// understands fails with Kind Version when this binary can't be a node of a cluster of this version.
func (n *Node) understands(cluster uint32) error {
	if err := wire.CheckCluster(cluster, wire.MinVersion, wire.MaxVersion); err != nil {
		return &eggs.Error{Op: "node.Start", Name: n.cfg.Data, Kind: eggs.Version, Err: err}
	}
	return nil
}

// announces returns the newest version that a node names to a cluster of a version; 0: to a new one. A cluster rises by
// one version at a time, and its members refuse nodes that name more than the next one.
func announces(cluster uint32) uint32 {
	if cluster == 0 {
		return wire.MaxVersion
	}
	return min(wire.MaxVersion, cluster+1)
}

// followVersion takes the cluster's version from the facts and writes it into node.json, so that an older binary
// refuses the data directory before it changes anything. Then it names the next version, if it speaks that.
func (n *Node) followVersion(facts *wire.Facts) error {
	v := facts.Protocol
	if v <= n.version.Load() {
		return nil
	}
	if err := n.understands(v); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if v <= n.version.Load() { // a concurrent call was first
		return nil
	}
	n.identity.Protocol = v
	if err := n.identity.save(n.cfg.Data); err != nil {
		n.log.Warn("the cluster's version is not noted", "err", err) // log and state have it, too
	}
	n.version.Store(v)
	if v < wire.MaxVersion || n.lacksHostName(facts) {
		n.enrolAgain()
	}
	n.events.add("info", fmt.Sprintf("the cluster speaks protocol %d now", v))
	return nil
}
