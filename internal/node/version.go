package node

import (
	"fmt"

	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// protocol returns the cluster's version as far as it is known here, or 0.
func (n *Node) protocol() uint32 { return n.dir.Identity().Protocol }

// writes returns the version in which this node's shards write entries.
func (n *Node) writes() uint32 { return wire.Writes(n.protocol()) }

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
	if v <= n.protocol() {
		return nil
	}
	if err := datadir.CheckProtocol(n.cfg.Data, v); err != nil {
		return err
	}
	raised := false
	if err := n.dir.Update(func(id *datadir.Identity) bool {
		if raised = v > id.Protocol; raised { // else a concurrent call was first
			id.Protocol = v
		}
		return raised
	}); err != nil {
		n.log.Warn("the cluster's version is not noted", "err", err) // log and state have it, too
	}
	if !raised {
		return nil
	}
	if v < wire.MaxVersion || n.lacksHostName(facts) || lacksDiskLabels(facts, n.id) {
		n.enrolment.request()
	}
	n.events.add("info", fmt.Sprintf("the cluster speaks protocol %d now", v))
	return nil
}
