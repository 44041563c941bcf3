package node

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// factOfDisk returns a disk's record, nil when there is none.
func factOfDisk(f *wire.Facts, id uint64) *wire.DiskFact {
	for _, d := range f.GetDisks() {
		if d.Id == id {
			return d
		}
	}
	return nil
}

// factOfNode returns a node's record, nil when there is none.
func factOfNode(f *wire.Facts, id eggs.NodeID) *wire.NodeFact {
	for _, x := range f.GetNodes() {
		if x.Id == uint64(id) {
			return x
		}
	}
	return nil
}

// domainOf returns a node's failure domain.
func domainOf(f *wire.Facts, node uint64) string {
	if n := factOfNode(f, eggs.NodeID(node)); n != nil && n.Domain != "" {
		return n.Domain
	}
	return eggs.NodeID(node).String()
}

// recordOf returns a group's record as it is now, nil when there is none.
func recordOf(f *wire.Facts, group uint32) *wire.PutReplicas {
	i, ok := slices.BinarySearchFunc(f.GetGroups(), group, func(g *wire.PutReplicas, id uint32) int {
		return int(g.Group) - int(id)
	})
	if !ok {
		return nil
	}
	return f.Groups[i]
}

// names reports whether a group's record names a node.
func names(g *wire.PutReplicas, node uint64) bool {
	return slices.Contains(g.Voters, node) || slices.Contains(g.Learners, node) || slices.Contains(g.Leaving, node)
}

// holdings counts the groups whose record names a node.
func holdings(f *wire.Facts, node uint64) (count int) {
	for _, g := range f.GetGroups() {
		if names(g, node) {
			count++
		}
	}
	return count
}

// record changes one durable fact.
func (n *Node) record(ctx context.Context, r *wire.CdcRequest) error {
	_, err := n.client.CDC(ctx, r)
	return err
}

// queryFacts reads the facts from the coordinator's leader, which sends only what has changed since the last call. The
// result is read-only.
func (n *Node) queryFacts(ctx context.Context) (*wire.Facts, error) {
	return n.router.fetched.Fetch(ctx, n.client.QueryCDC)
}
