package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// lineage is wire.Lineage as node.json has it, with ids in hexadecimal. It is nil unless the cluster was restored, and
// never changes.
type lineage struct {
	Ancestors []string `json:"ancestors"`
	Addresses []string `json:"addresses"`
	Disks     []string `json:"disks"`
	Drill     bool     `json:"drill,omitempty"`
}

func lineageOf(l *wire.Lineage) *lineage {
	if l == nil {
		return nil
	}
	hex := func(ids []uint64) (texts []string) {
		for _, id := range ids {
			texts = append(texts, eggs.ClusterID(id).String())
		}
		return texts
	}
	return &lineage{Ancestors: hex(l.Ancestors), Addresses: l.Addresses, Disks: hex(l.Disks), Drill: l.Drill}
}

func (l *lineage) message() *wire.Lineage {
	if l == nil {
		return nil
	}
	numbers := func(texts []string) (ids []uint64) {
		for _, text := range texts {
			id, _ := eggs.ParseNodeID(text) // lineageOf wrote it
			ids = append(ids, uint64(id))
		}
		return ids
	}
	return &wire.Lineage{
		Ancestors: numbers(l.Ancestors), Addresses: l.Addresses, Disks: numbers(l.Disks), Drill: l.Drill,
	}
}

// first returns the oldest ancestor, which all related clusters have in common. It returns 0 if there is none.
func (l *lineage) first() eggs.ClusterID {
	if ancestors := l.message().GetAncestors(); len(ancestors) > 0 {
		return eggs.ClusterID(ancestors[0])
	}
	return 0
}

func (l *lineage) isDrill() bool { return l != nil && l.Drill }

// related reports whether a node belongs to an ancestor, or to another cluster that descends from one. A drill has no
// disks and no clients, and does not count.
func (l *lineage) related(st *wire.NodeStatus) bool {
	return !st.Lineage.GetDrill() && slices.ContainsFunc(
		slices.Concat(st.Lineage.GetAncestors(), []uint64{st.Cluster}),
		func(id uint64) bool { return slices.Contains(l.Ancestors, eggs.ClusterID(id).String()) })
}

// descendant returns the lineage of a cluster that is restored from a backup with these records.
func descendant(records *cdc.Records, drill bool) *wire.Lineage {
	parent := records.Cluster.Lineage
	l := &wire.Lineage{Ancestors: slices.Concat(parent.GetAncestors(), []uint64{records.Cluster.Id}), Drill: drill}
	for _, n := range records.Nodes {
		if !n.Removed && n.Address != "" {
			l.Addresses = append(l.Addresses, n.Address)
		}
	}
	if parent.GetDrill() { // the disks are with the cluster that the drill was made from
		l.Addresses = slices.Clone(parent.Addresses)
	}
	slices.Sort(l.Addresses)
	l.Addresses = slices.Compact(l.Addresses)
	for _, d := range records.Disks {
		l.Disks = append(l.Disks, d.Id)
	}
	return l
}

// statusAt asks whichever node is at addr for its status, whatever its cluster. It asks as a client, so that the
// question is no sign of life of this node. If only the hello is answered, it returns its ids with the error.
func (n *Node) statusAt(ctx context.Context, addr string) (*wire.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*dialTimeout)
	defer cancel()
	conf, err := n.key.ClientTLS(auth.Identity{}, wire.ALPNRPC)
	if err != nil {
		return nil, err
	}
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr: addr, Hello: wire.NewHello(0, 0, eggs.BuildVersion),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.DialTLS(ctx, n.cfg.Network, addr, conf)
		},
	})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	st := &wire.NodeStatus{}
	if err := conn.Call(ctx, wire.MethodNodeStatus, &wire.GetNodeStatus{}, st); err != nil {
		return &wire.NodeStatus{Id: conn.Peer().Node, Cluster: conn.Peer().Cluster}, err
	}
	return st, nil
}

// checkRelativesStopped fails with Kind InUse if a node of a related cluster answers at one of the addresses, or a
// server that can't be distinguished from one. own is the cluster that asks.
func (n *Node) checkRelativesStopped(l *lineage, own eggs.ClusterID, addrs []string) error {
	found := make([]string, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			st, err := n.statusAt(n.ctx, addr)
			cluster := eggs.ClusterID(st.GetCluster())
			switch {
			case st != nil && cluster == own:
			case st != nil && slices.Contains(l.Ancestors, cluster.String()):
				found[i] = fmt.Sprintf("a node of cluster %s answers at %s", cluster, addr)
			case err == nil && l.related(st):
				found[i] = fmt.Sprintf("a node of cluster %s, which is a restore of the same cluster, answers at %s",
					cluster, addr)
			case err != nil && st != nil, errors.Is(err, eggs.Permission), errors.Is(err, eggs.Version):
				found[i] = fmt.Sprintf("a server answers at %s and may be one of its nodes (%s)",
					addr, eggs.KindOf(err))
			}
		})
	}
	asking.Wait()
	if err := n.ctx.Err(); err != nil {
		return err
	}
	if found = slices.DeleteFunc(found, func(s string) bool { return s == "" }); len(found) == 0 {
		return nil
	}
	return eggs.E("", eggs.InUse, "the cluster of the backup still runs: "+strings.Join(found, "; "))
}

// checkNoneStalled fails with Kind InUse if a process at one of the addresses accepts connections and does not answer.
// That may be a node of the old cluster, which would resume beside the restored one. Adoption of disks does not check
// this: by then it may be a node of the restored cluster that is starting.
func (n *Node) checkNoneStalled(addrs []string) error {
	stalled := make([]string, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			if _, is := n.nodeAt(addr); is {
				stalled[i] = addr
			}
		})
	}
	asking.Wait()
	stalled = slices.DeleteFunc(stalled, func(s string) bool { return s == "" })
	if len(stalled) == 0 || n.ctx.Err() != nil {
		return n.ctx.Err()
	}
	return eggs.E("", eggs.InUse, "a process accepts connections but does not answer at "+strings.Join(stalled, ", ")+
		": it may be a stalled node of the backup's cluster. Nothing was changed. Stop it first, or, if it is "+
		"unrelated, give --restore-ignore ADDRESS (restore.md in the runbook)")
}

// learnLineage takes the lineage from the seed that has named the cluster. A joining node needs it before it opens
// its disks.
func (n *Node) learnLineage(seed string, cluster eggs.ClusterID) error {
	st, err := n.statusAt(n.ctx, seed)
	switch {
	case err != nil:
		return err
	case st.Cluster != uint64(cluster):
		return eggs.E("node.Join", eggs.Unavailable, seed+" has changed its cluster")
	case st.Lineage.GetDrill():
		return eggs.E("node.Join", eggs.WrongCluster, seed+" is a restore drill, which no node can join")
	}
	n.identity.Lineage = lineageOf(st.Lineage)
	return nil
}

var errSuperseded = errors.New("keep the folder, which may have newer metadata than the backup, and see restore.md " +
	"in the runbook")

// supersededBy returns errSuperseded if a seed's cluster was restored from a backup of this node's, and else nil.
func (n *Node) supersededBy(seed string) error {
	st, err := n.statusAt(n.ctx, seed)
	if err != nil || !slices.Contains(st.Lineage.GetAncestors(), uint64(n.identity.cluster())) {
		return nil
	}
	return &eggs.Error{Op: "node.Join", Name: n.cfg.Data, Kind: eggs.WrongCluster, Err: fmt.Errorf(
		"this data folder belongs to cluster %s, and %s to cluster %s, which was restored from a backup of it: %w",
		n.identity.Cluster, seed, eggs.ClusterID(st.Cluster), errSuperseded)}
}

// bindGeneration makes the block certificates of a restored cluster differ from those of its relatives.
func (n *Node) bindGeneration() error {
	if n.identity.Lineage != nil {
		n.key.Blocks().Bind(n.identity.cluster())
	}
	return nil
}
